import { describe, expect, test } from "vitest";

import { calls } from "./calls.scenarios.ts";
import { documents } from "./documents.scenarios.ts";
import { engines } from "./engines.ts";
import { MOCK_DIFFERENCES } from "./exceptions.ts";
import { guards } from "./guards.scenarios.ts";
import { http } from "./http.scenarios.ts";
import { identity } from "./identity.scenarios.ts";
import { jobs } from "./jobs.scenarios.ts";
import { reads } from "./reads.scenarios.ts";

const topics = { documents, reads, calls, jobs, guards, identity, http };

for (const [engineName, open] of Object.entries(engines)) {
  describe(engineName, () => {
    for (const [topic, scenarios] of Object.entries(topics)) {
      describe(topic, () => {
        for (const scenario of scenarios) {
          const known = engineName === "convex-test" ? MOCK_DIFFERENCES[scenario.name] : undefined;
          const title = known === undefined ? scenario.name : `${scenario.name} [differs: ${known.instead}]`;
          test(title, async () => {
            const engine = await open();
            try {
              if (known === undefined) await scenario.run(engine);
              // oxlint-disable-next-line vitest/no-conditional-expect -- both branches assert
              else await expect(scenario.run(engine)).rejects.toMatchObject(known.failure);
            } finally {
              await engine.close();
            }
          });
        }
      });
    }
  });
}
