/**
 * Kills the process when its main thread is stuck, for example in a function's infinite loop. A worker thread watches a
 * heartbeat. If the heartbeat stops, the worker prints one line and sends SIGKILL, because nothing else can run.
 */
import { Worker } from "node:worker_threads";

const BEAT_MS = 500;

const WATCHER = `
const { workerData } = require("node:worker_threads");
const { writeSync } = require("node:fs");
const beat = new Int32Array(workerData.shared);
let last = Atomics.load(beat, 0);
let missedChecks = 0;
// Count checks instead of elapsed time, so that a pause of the whole process counts as only one missed check.
setInterval(() => {
  const now = Atomics.load(beat, 0);
  missedChecks = now === last ? missedChecks + 1 : 0;
  last = now;
  if (missedChecks * workerData.beatMs < workerData.stuckMs) return;
  try {
    writeSync(2, "local-convex: stuck for " + workerData.stuckMs / 1000 + " s in one function; ending the process.\\n");
  } finally {
    process.kill(process.pid, "SIGKILL");
  }
}, workerData.beatMs);
`;

/** Starts the watchdog, and returns a function that stops it. `stuckMs` must be well above the longest disk flush. */
export function startWatchdog(stuckMs: number): () => void {
  const shared = new SharedArrayBuffer(4);
  const beat = new Int32Array(shared);
  const beatMs = Math.min(BEAT_MS, stuckMs / 4);
  const timer = setInterval(() => Atomics.add(beat, 0, 1), beatMs);
  const worker = new Worker(WATCHER, { eval: true, workerData: { shared, stuckMs, beatMs } });
  worker.unref();
  return () => {
    clearInterval(timer);
    void worker.terminate();
  };
}
