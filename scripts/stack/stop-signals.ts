import { constants } from "node:os";

const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
/** One Ctrl-C may come twice: from the terminal, and from npm, which hands on its own. A person who insists is slower. */
const SAME_SIGNAL_MS = 1_000;

/**
 * Calls `stop` at the first signal that asks this process to end. A second one does not wait for what that began: it ends
 * the process. Returns what ends the listening.
 */
export function onStopSignal(stop: (exitCode: number) => void): () => void {
  let firstAtMs: number | null = null;
  const onSignal = (signal: NodeJS.Signals): void => {
    const exitCode = 128 + constants.signals[signal];
    if (firstAtMs === null) {
      firstAtMs = performance.now();
      stop(exitCode);
    } else if (performance.now() - firstAtMs > SAME_SIGNAL_MS) process.exit(exitCode);
  };
  for (const signal of SIGNALS) process.on(signal, onSignal);
  return () => {
    for (const signal of SIGNALS) process.off(signal, onSignal);
  };
}
