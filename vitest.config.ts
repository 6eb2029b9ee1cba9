import { configDefaults, defineConfig, type TestProjectConfiguration } from "vitest/config";
import { ENGINE_ONLY } from "./tests/helpers/engine-only.ts";

const isMock = process.env["HOLDFAST_TEST_BACKEND"] === "convex-test";

/** Pure rules, which need no engine. */
export const UNIT = "tests/{billing,gate,inbox,lab,ledger,links,retention}/**/*.test.ts";
/** Tests that need the Next.js build, start the stack or spend their time in child processes. */
const SYSTEM = "tests/system/**/*.test.ts";
/**
 * Tests that mock modules or load ones with state: Next.js, the sign-in library, the server's rate limits. All other files of
 * `npm test` share workers, so code is imported and optimized once.
 */
const ISOLATED = `tests/{${[
  "{app,server/auth}/**/*",
  "attack/{bodies,requests,cookie-routes}",
  "server/{next-only,request-ids,model-jobs,http/small-body,observability/health,redirect/spool-sync}",
  "{shared/file-lock-ps,scripts/restart}",
].join(",")}}.test.ts`;

function project(name: string, include: string, exclude: readonly string[] = []): TestProjectConfiguration {
  return {
    test: {
      name,
      include: [include],
      exclude: [...configDefaults.exclude, ...exclude],
      setupFiles:
        include !== UNIT && include !== SYSTEM
          ? ["tests/helpers/skip-fsync.ts", "tests/helpers/reset-process.ts"]
          : [],
      isolate: include === SYSTEM || include === ISOLATED,
      testTimeout: 30_000,
      hookTimeout: 60_000,
      // Many polls wait for another process or for the disk.
      expect: { poll: { timeout: 20_000 } },
    },
  };
}

export default defineConfig({
  test: {
    projects: [
      project("unit", UNIT),
      project("integration", "tests/**/*.test.ts", [UNIT, SYSTEM, ISOLATED, ...(isMock ? ENGINE_ONLY : [])]),
      project("isolated", ISOLATED, isMock ? ENGINE_ONLY : []),
      project("system", SYSTEM),
    ],
    globalSetup: ["tests/helpers/global-setup.ts"],
    // Many tests wait for a timer or a process, so three workers keep two cores busy.
    maxWorkers: 3,
  },
});
