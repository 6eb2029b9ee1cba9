import { join } from "node:path";
import { test as base } from "@playwright/test";
import { withTempFolder } from "../../scripts/support/temp/engine.ts";
import { startTempStack, type TempStack } from "../../scripts/support/temp/stack.ts";
import { bearerCaller } from "../lib/emulators/kinde/calls.ts";

type Caller = ReturnType<typeof bearerCaller>;

/** Playwright's `test` with a new `--standalone` stack for each test, and callers of its API. */
export const test = base.extend<{ stack: TempStack; operator: Caller; service: Caller }>({
  // oxlint-disable-next-line no-empty-pattern -- Playwright reads dependencies from this pattern
  stack: ({}, use) =>
    withTempFolder(async (folder) => {
      const stack = await startTempStack(join(folder, "data"), { more: ["--standalone"] });
      await use(stack);
      await stack.stop();
    }),
  operator: ({ stack }, use) => use(bearerCaller(`${stack.url}/api/v1`, stack.operatorKey)),
  service: async ({ stack, operator }, use) =>
    await use(bearerCaller(`${stack.url}/api/v1`, (await operator("/service-keys", {})).json.secret)),
});
