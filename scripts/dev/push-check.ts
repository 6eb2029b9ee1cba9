// `npm run push-check`: checks that a real Convex deployment would accept convex/. It type-checks and bundles the
// folder as the official CLI does, and lists every file that would be rejected. It needs no deployment or network.
import { checkPush } from "../../lib/local-convex/push-check/check.ts";
import { findTypeErrors } from "../../lib/local-convex/push-check/types.ts";
import { findContextReuseErrors } from "./lint/context-reuse.ts";
import { findOversizedModules } from "./lint/module-sizes.ts";
import { runCommand } from "../support/cli.ts";

const OPTIONS = {
  functions: { type: "string", default: "convex", help: "Convex functions directory" },
} as const;

const USAGE =
  "npm run push-check -- [options]: checks for errors that would fail `npx convex deploy`, and for modules that are slow to call";

await runCommand("push-check", USAGE, OPTIONS, async (options) => {
  const { problems, moduleCount, authConfigVariables, modules } = await checkPush(options.functions);
  const found =
    problems.length > 0
      ? problems
      : [
          ...findContextReuseErrors(options.functions, modules),
          ...(await findOversizedModules(options.functions, modules)),
        ];
  const lines = [
    ...found.map(({ file, what, why }) => `${file} ${what}. ${why}`),
    ...findTypeErrors(options.functions),
  ];
  for (const line of lines) console.error(line);
  if (lines.length > 0) return 1;
  console.log(`${options.functions}: ${moduleCount} modules, no deployment errors`);
  if (authConfigVariables.length > 0) {
    console.log(`auth.config needs these variables on the deployment: ${authConfigVariables.join(", ")}`);
  }
  return 0;
});
