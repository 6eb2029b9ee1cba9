import { defineConfig } from "vitest/config";
import { TAGS, UNIT } from "../../../vitest.config.ts";

// Run only the unit tests, because only they import the rules directly. Other tests run the rules in the engine's
// bundle, where Stryker cannot switch between mutants.
export default defineConfig({ test: { include: [UNIT], tags: TAGS, testTimeout: 120_000 } });
