import { defineConfig } from "vitest/config";
import { UNIT } from "../../../vitest.config.ts";

// Only unit tests import the rules directly. The engine runs a bundle, in which Stryker cannot switch mutants.
export default defineConfig({ test: { include: [UNIT], testTimeout: 120_000 } });
