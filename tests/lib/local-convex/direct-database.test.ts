import { join } from "node:path";
import { expect, test } from "vitest";
import { buildFunctions } from "../../../lib/local-convex/bundle.ts";
import { ManualClock } from "../../../lib/local-convex/clock.ts";
import { createEngine, type Engine } from "../../../lib/local-convex/engine.ts";
import { withTempFolder } from "../../../scripts/support/temp/engine.ts";
import { sizeForRun } from "../../helpers/size.ts";

const functionsDir = join(import.meta.dirname, "direct-functions");
const SEEDS = sizeForRun(120, 600);

/**
 * Runs a call, and returns its result or error and the whole database afterwards. Omits stack traces, which differ
 * between the two implementations.
 */
async function observe(engine: Engine, path: string, args: { seed: number; ids: string[] }) {
  const outcome = await engine
    .run(path, args, { admin: true, identity: null, ip: null, userAgent: null })
    .then(
      ({ valueText }) => ({ valueText }),
      (error) => ({ message: error.message.replaceAll(/\n\s+at .*/g, ""), data: error.data }),
    );
  const { storage, catalog } = engine.runtime;
  const tables = ["rows", "shapes", "inherited"].map((name) => {
    const { number, indexes } = catalog.find(name)!;
    return indexes.map(({ id }) =>
      storage.scanIndex(id, number, "", null, "asc", 10_000).map(([key, { json }]) => key + json),
    );
  });
  return { outcome, tables };
}

test("the direct database behaves exactly like the Convex library's database", { timeout: 120_000 }, () =>
  withTempFolder(async (folder) => {
    const open = async (usesLibraryDb: boolean) =>
      createEngine({
        dataFile: join(folder, `${usesLibraryDb}.sqlite`),
        functionsDir,
        build: await buildFunctions(functionsDir, { usesLibraryDb }),
        clock: new ManualClock(1_700_000_000_000),
        seed: 1,
      });
    const [direct, library] = [await open(false), await open(true)];
    try {
      expect((await direct.query("script:isDirect")).valueText).toBe("true");
      expect((await library.query("script:isDirect")).valueText).toBe("false");
      let ids: string[] = [];
      for (let seed = 1; seed <= SEEDS; seed++) {
        const path = ["script:write", "script:read", "script:write", "script:returns"][seed % 4]!;
        const expected = await observe(library, path, { seed, ids });
        expect(await observe(direct, path, { seed, ids }), `seed ${seed}`).toEqual(expected);
        if (path === "script:write" && "valueText" in expected.outcome)
          ids = JSON.parse(expected.outcome.valueText).ids.slice(-12);
      }
      expect(ids).toHaveLength(12);
      const count = Number((await library.query("script:countUnbounded")).valueText);
      expect(count).toBeGreaterThan(0);
      expect((await direct.query("script:countUnbounded")).valueText).toBe(String(count));
    } finally {
      await Promise.all([direct.close(), library.close()]);
    }
  }),
);
