// `npm run build`: builds the app for production, and records a hash of the sources so that `npm start` can reuse the
// build.
import { ensureBuilt } from "./build/next-build.ts";
import { ChildProcesses } from "./stack/children.ts";
import { runCommand } from "./support/cli.mjs";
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
  return children.stopping ? 130 : 0;
});
