import { flushFile } from "../shared/durable-commits.ts";

/**
 * The engine's access to timers, clocks and the network. The methods mirror Node's, which is the default
 * implementation. A simulation supplies its own deterministic implementation.
 */
export interface EngineHost {
  /** Milliseconds on a monotonic clock. Changing the system time does not affect it. */
  elapsedMs(): number;
  /** This process's CPU time in milliseconds. Each call queries the operating system, which takes a few microseconds. */
  cpuMs(): number;
  /** A cached `cpuMs` value, at most `CPU_SAMPLE_MS` old. It is cheap enough to read on every function call. */
  recentCpuMs(): number;
  setImmediate(run: () => void): void;
  setTimeout(run: () => void, ms?: number): unknown;
  clearTimeout(timer: unknown): void;
  /** The interval does not keep the process alive. */
  setInterval(run: () => void, ms?: number): unknown;
  clearInterval(timer: unknown): void;
  /** Resolves when what was written to the file is on disk. Does not block this thread. */
  flushFile(descriptor: number): Promise<void>;
  /** The `fetch` that actions use. */
  fetch: typeof fetch;
}

/** How long a CPU time sample is reused. It is small compared with a function's one-second time limit. */
export const CPU_SAMPLE_MS = 10;

let sampled = { atMs: Number.NEGATIVE_INFINITY, cpuMs: 0 };

function sampleCpu(): number {
  const { user, system } = process.cpuUsage();
  sampled = { atMs: performance.now(), cpuMs: (user + system) / 1_000 };
  return sampled.cpuMs;
}

export const systemHost: EngineHost = {
  elapsedMs: () => performance.now(),
  cpuMs: sampleCpu,
  recentCpuMs: () => (performance.now() - sampled.atMs < CPU_SAMPLE_MS ? sampled.cpuMs : sampleCpu()),
  setImmediate: (run) => void setImmediate(run),
  setTimeout: (run, ms) => setTimeout(run, ms),
  clearTimeout: (timer) => clearTimeout(timer as NodeJS.Timeout),
  setInterval: (run, ms) => setInterval(run, ms).unref(),
  clearInterval: (timer) => clearInterval(timer as NodeJS.Timeout),
  flushFile,
  fetch: (input, init) => fetch(input, init),
};

/** Resolves in a later turn of the event loop. */
export function nextTurn(host: EngineHost): Promise<void> {
  return new Promise((resolve) => {
    host.setImmediate(resolve);
  });
}

export function sleep(host: EngineHost, ms: number): Promise<void> {
  return new Promise((resolve) => {
    host.setTimeout(resolve, ms);
  });
}
