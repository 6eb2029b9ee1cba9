import { configDefaults, defineConfig, type TestProjectConfiguration } from "vitest/config";
import { ENGINE_ONLY } from "./tests/helpers/engine-only.ts";

const isMock = process.env["HOLDFAST_TEST_BACKEND"] === "convex-test";

/** Pure rules. They leave no global state behind, so their files share a worker and its imported modules. */
export const UNIT = "tests/{billing,gate,inbox,lab,ledger,links,retention}/**/*.test.ts";
/** Tests that need the Next.js build, start the stack or spend their time in child processes. */
const SYSTEM = "tests/system/**/*.test.ts";

function project(name: string, include: string, exclude: readonly string[] = []): TestProjectConfiguration {
  return {
    test: {
      name,
      include: [include],
      exclude: [...configDefaults.exclude, ...exclude],
      setupFiles: name === "integration" ? ["tests/helpers/skip-fsync.ts"] : [],
      isolate: include !== UNIT,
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
      project("integration", "tests/**/*.test.ts", [UNIT, SYSTEM, ...(isMock ? ENGINE_ONLY : [])]),
      project("system", SYSTEM),
    ],
    globalSetup: ["tests/helpers/global-setup.ts"],
    // Tests start real processes, and a small machine handles two at a time.
    maxWorkers: 2,
  },
});
