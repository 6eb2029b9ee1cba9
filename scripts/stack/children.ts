// The processes of the stack: started, watched and ended together. Knows nothing about what they are.
import { spawn, type ChildProcess, type ChildProcessWithoutNullStreams } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { type LineFormat, textFormat } from "./log-format.ts";
import { copyLines } from "./log-prefix.ts";

export interface ChildSpec {
  readonly name: string;
  /** Default: this very Node. */
  readonly program?: string;
  readonly args: readonly string[];
  /** Outlives the children that were started before it, too. */
  readonly stopsLast?: boolean;
  readonly env?: Readonly<Record<string, string>>;
  /** Opens an IPC channel for `send`. */
  readonly takesMessages?: boolean;
  /** Added to the time between SIGTERM and SIGKILL. */
  readonly extraStopMs?: number;
  /** Runs when it is this child's turn to stop. It must not reject. */
  readonly beforeStop?: () => Promise<void>;
}

export interface ChildExit {
  readonly name: string;
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

/** "exit code 1" or "signal SIGKILL". */
export function describeExit({ code, signal }: Pick<ChildExit, "code" | "signal">): string {
  return signal ? `signal ${signal}` : `exit code ${code}`;
}

/** How long a child may take to end itself before it is killed. */
const STOP_GRACE_MS = 5000;

interface Running {
  readonly name: string;
  readonly position: number;
  readonly process: ChildProcess;
  readonly exit: Promise<ChildExit>;
  readonly graceMs: number;
  readonly beforeStop: ChildSpec["beforeStop"];
}

export class Children {
  readonly #folder: string;
  readonly #format: LineFormat;
  readonly #running = new Set<Running>();
  /** In the order of their first start, which a restart does not change. */
  readonly #names: string[] = [];
  #stopped: Promise<void> | null = null;

  /** `folder`: where the children work. */
  constructor(folder: string, format: LineFormat = textFormat) {
    this.#format = format;
    this.#folder = folder;
  }

  /**
   * Starts a child in a process group of its own, so that Ctrl-C reaches the supervisor alone, which then
   * decides the order. The child's stdin is a pipe that nobody writes to: it closes when the supervisor is gone,
   * however it went, and the child ends on that.
   * Returns how the child ended, once it has. Once everything is being stopped nothing begins any more, for nobody would
   * end it: the answer is then that of a child that was ended at once.
   */
  start(spec: ChildSpec): Promise<ChildExit> {
    if (this.stopping) return Promise.resolve({ name: spec.name, code: null, signal: "SIGTERM" });
    const child = spawn(spec.program ?? process.execPath, spec.args, {
      cwd: this.#folder,
      env: { ...process.env, ...spec.env },
      stdio: ["pipe", "pipe", "pipe", ...(spec.takesMessages ? (["ipc"] as const) : [])],
      detached: true,
    }) as ChildProcessWithoutNullStreams;
    // A write end that breaks when the child dies is no news: its exit is.
    child.stdin.on("error", () => undefined);
    // A helper that outlived a crash would keep the child's port and output open.
    child.once("exit", () => {
      if (!this.stopping) killHelpers(child);
    });
    if (!this.#names.includes(spec.name)) this.#names.push(spec.name);
    const position = this.#names.indexOf(spec.name);
    copyLines(child.stdout, process.stdout, this.#format(spec.name, position, "stdout"));
    copyLines(child.stderr, process.stderr, this.#format(spec.name, position, "stderr"));
    const exit = new Promise<ChildExit>((resolve) => {
      child.once("error", () => resolve({ name: spec.name, code: -1, signal: null }));
      // "close" comes after the last line of output, "exit" may come before it.
      child.once("close", (code, signal) => resolve({ name: spec.name, code, signal }));
    });
    const graceMs = STOP_GRACE_MS + (spec.extraStopMs ?? 0);
    const running: Running = {
      name: spec.name,
      position: spec.stopsLast ? -1 : position,
      process: child,
      exit,
      graceMs,
      beforeStop: spec.beforeStop,
    };
    this.#running.add(running);
    void exit.then(() => this.#running.delete(running));
    return exit;
  }

  /** Null while no child of that name is running. */
  pidOf(name: string): number | null {
    return this.#find(name)?.pid ?? null;
  }

  kill(name: string): void {
    signalGroup(this.#find(name) ?? null, "SIGKILL");
  }

  /** Does nothing unless the child is running and takes messages. A failed send means that it is exiting. */
  send(name: string, message: object | string): void {
    const child = this.#find(name);
    if (child?.connected) child.send(message, () => undefined);
  }

  /** Sends a message, and waits briefly for a reply. */
  async request(name: string, message: string): Promise<void> {
    const child = this.#find(name);
    if (!child?.connected) return;
    this.send(name, message);
    await Promise.race([once(child, "message"), sleep(STOP_GRACE_MS, undefined, { ref: false })]);
  }

  #find(name: string): ChildProcess | undefined {
    return [...this.#running].find((running) => running.name === name)?.process;
  }

  /** True from the first call of `stopAll` on: an exit seen then is no fault. */
  get stopping(): boolean {
    return this.#stopped !== null;
  }

  /**
   * Ends every child: SIGTERM, its grace period, SIGKILL. One after the other, the last started first: what was started
   * later uses what was started before, and may have something to hand over. Returns when all are gone.
   */
  stopAll(): Promise<void> {
    this.#stopped ??= this.stopExcept(null);
    return this.#stopped;
  }

  async stopExcept(kept: string | null): Promise<void> {
    const inOrder = [...this.#running]
      .filter(({ name }) => name !== kept)
      .toSorted((a, b) => a.position - b.position);
    for (const child of inOrder.toReversed()) await endOne(child);
  }
}

async function endOne({ process, exit, graceMs, beforeStop }: Running): Promise<void> {
  if (beforeStop) await beforeStop();
  signalGroup(process, "SIGTERM");
  const timer = new AbortController();
  const late = await Promise.race([exit.then(() => false), sleepUnless(graceMs, timer.signal)]);
  timer.abort();
  if (late) signalGroup(process, "SIGKILL");
  await exit;
}

async function sleepUnless(ms: number, signal: AbortSignal): Promise<boolean> {
  await sleep(ms, undefined, { signal }).catch(() => undefined);
  return !signal.aborted;
}

function killHelpers({ pid }: ChildProcess): void {
  try {
    if (pid !== undefined) process.kill(-pid, "SIGKILL");
  } catch {
    // The group is empty.
  }
}

/** The whole group, so that helpers of a child end with it. */
export function signalGroup(child: ChildProcess | null, signal: NodeJS.Signals): void {
  if (child?.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
  try {
    process.kill(-child.pid, signal);
  } catch {
    child.kill(signal);
  }
}
