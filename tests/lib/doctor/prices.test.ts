/** @module-tag slow */
import { expect, onTestFinished, test } from "vitest";
import { runDeploymentChecks } from "../../../scripts/support/deployment-doctor.ts";
import { openSecurityTestBackend, OPERATOR_KEY, OPERATOR_KEYS } from "../../security/world.ts";
import { SERVER_SECRET } from "../../helpers/backend.ts";

test("the doctor reads the deployment's models and reports a price that differs from the catalog", async () => {
  const world = await openSecurityTestBackend();
  onTestFinished(() => world.close());
  await world.inside.mutation("gateway:putModel", {
    ...OPERATOR_KEYS,
    name: "embed",
    protocol: "openai",
    baseUrl: "https://api.openai.com/v1",
    maxOutputTokens: 1,
    upstreamModel: "text-embedding-3-small",
    capField: "max_tokens",
    feature: "tokens",
    weights: { input: "1", output: "1", cacheRead: "1", cacheWrite: "1" },
    cost: { input: "9", output: "0" },
    costSource: "catalog",
  });
  const steps = await runDeploymentChecks({
    env: { CONVEX_URL: world.url },
    dataDir: "unused",
    serverSecret: SERVER_SECRET,
    operatorKey: OPERATOR_KEY,
    places: { serverSecretPlace: "unused", operatorKeyFile: "unused" },
    timeoutMs: 30_000,
  });
  expect(steps).toMatchObject([{ name: "prices of embed", kind: "failed", fault: "prices_differ" }]);
});
