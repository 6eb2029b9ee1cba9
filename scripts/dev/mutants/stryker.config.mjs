/** Used by `npm run mutants`, which chooses the files and runs Stryker in a copy of the repository. */
export default {
  testRunner: "vitest",
  plugins: ["@stryker-mutator/vitest-runner"],
  vitest: { configFile: "scripts/dev/mutants/vitest.config.ts" },
  // Stryker rewrites tsconfig.json with the compiler's JavaScript API, which TypeScript 7 does not have.
  tsconfigFile: "none",
  disableTypeChecks: false,
  reporters: ["clear-text", "progress-append-only", "json"],
  clearTextReporter: { reportTests: false, logTests: false },
};
