// `npm run build`: builds the app for production, and records a hash of the sources so that `npm start` can reuse the
// build.
import { bundleCommands } from "./build/bundle.ts";
import { ensureBuilt } from "./build/next-build.ts";
import { ChildProcesses } from "./stack/children.ts";
import { runCommand } from "./support/cli.ts";
import { ROOT } from "./support/root.ts";
import { onStopSignal } from "./stack/stop-signals.ts";

const OPTIONS = {
  "if-needed": {
    type: "boolean",
    help: "build only if the sources have changed, or the demo made the last build",
  },
} as const;

const USAGE = "npm run build -- [options]: builds the app for `npm start`";

await runCommand("build", USAGE, OPTIONS, async (options) => {
  const children = new ChildProcesses(ROOT);
  onStopSignal(() => void children.stopAll());
  await ensureBuilt(ROOT, children, { force: !options["if-needed"], needsMinified: true });
  if (children.stopping) return 130;
  bundleCommands(ROOT);
  return 0;
});
