// Starts, monitors and stops a group of child processes, without knowing what they do.
import { spawn, type ChildProcess, type ChildProcessWithoutNullStreams } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { type LineFormat, textFormat } from "./log-format.ts";
import { copyLines } from "./log-prefix.ts";

export interface ChildSpec {
  readonly name: string;
  /** The executable. Defaults to the Node binary that runs this process. */
  readonly program?: string;
  readonly args: readonly string[];
  /** Stops this child after all the others, even those that were started before it. Until then, it may be restarted. */
  readonly stopsLast?: boolean;
  readonly env?: Readonly<Record<string, string>>;
  /** Opens an IPC channel for `send`. */
  readonly takesMessages?: boolean;
  /** Added to the time between SIGTERM and SIGKILL. */
  readonly extraStopMs?: number;
  /** Runs when it is this child's turn to stop, even if the child has crashed. It must not reject. */
  readonly beforeStop?: () => Promise<void>;
}

export interface ChildExit {
  readonly name: string;
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

/** Formats an exit, such as "exit code 1" or "signal SIGKILL". */
export function describeExit({ code, signal }: Pick<ChildExit, "code" | "signal">): string {
  return signal ? `signal ${signal}` : `exit code ${code}`;
}

/** How long a child has to exit after SIGTERM before it is killed. */
const STOP_GRACE_MS = 5000;

interface Running {
  readonly name: string;
  readonly process: ChildProcess;
  readonly exit: Promise<ChildExit>;
  readonly graceMs: number;
}

export class ChildProcesses {
  readonly #folder: string;
  readonly #format: LineFormat;
  readonly #running = new Set<Running>();
  /** The children by name, in the order of their first start, which a restart does not change. */
  readonly #specs = new Map<string, ChildSpec>();
  /** The names of the children that `stopAll` has reached. */
  readonly #ended = new Set<string>();
  #stopped: Promise<void> | null = null;

  /** `folder` is the children's working directory. */
  constructor(folder: string, format: LineFormat = textFormat) {
    this.#format = format;
    this.#folder = folder;
  }

  /**
   * Starts a child, and resolves when it has exited. The child gets its own process group, so that Ctrl-C reaches only
   * the supervisor, which controls the shutdown order. Its stdin is an unused pipe, which closes when the supervisor
   * dies for any reason, and so tells the child to exit.
   *
   * During a shutdown, only a child that stops last is restarted, and only before its turn to stop. For any other
   * child, the result is an immediate exit by SIGTERM.
   */
  start(spec: ChildSpec): Promise<ChildExit> {
    const isRestartable = spec.stopsLast && this.#specs.has(spec.name) && !this.#ended.has(spec.name);
    if (this.stopping && !isRestartable)
      return Promise.resolve({ name: spec.name, code: null, signal: "SIGTERM" });
    const child = spawn(spec.program ?? process.execPath, spec.args, {
      cwd: this.#folder,
      env: { ...process.env, ...spec.env },
      stdio: ["pipe", "pipe", "pipe", ...(spec.takesMessages ? (["ipc"] as const) : [])],
      detached: true,
    }) as ChildProcessWithoutNullStreams;
    // Ignore the broken pipe when the child dies, because its exit is reported anyway.
    child.stdin.on("error", () => undefined);
    // Kill the child's subprocesses after a crash, or they would keep its port and output open.
    child.once("exit", () => {
      if (!this.stopping) killHelpers(child);
    });
    this.#specs.set(spec.name, spec);
    const position = [...this.#specs.keys()].indexOf(spec.name);
    copyLines(child.stdout, process.stdout, this.#format(spec.name, position, "stdout"));
    copyLines(child.stderr, process.stderr, this.#format(spec.name, position, "stderr"));
    const exit = new Promise<ChildExit>((resolve) => {
      child.once("error", () => resolve({ name: spec.name, code: -1, signal: null }));
      // "close" comes after the last line of output, "exit" may come before it.
      child.once("close", (code, signal) => resolve({ name: spec.name, code, signal }));
    });
    const graceMs = STOP_GRACE_MS + (spec.extraStopMs ?? 0);
    const running: Running = { name: spec.name, process: child, exit, graceMs };
    this.#running.add(running);
    void exit.then(() => this.#running.delete(running));
    return exit;
  }

  /** Returns the named child's PID, or null if it is not running. */
  pidOf(name: string): number | null {
    return this.#find(name)?.pid ?? null;
  }

  /** Resolves when the named child has exited, or at once if it is not running. */
  async exitOf(name: string): Promise<void> {
    await [...this.#running].find((running) => running.name === name)?.exit;
  }

  kill(name: string): void {
    signalGroup(this.#find(name) ?? null, "SIGKILL");
  }

  /**
   * Sends a message to the named child, if it is running and takes messages. A failed send is ignored, because it means
   * that the child is exiting.
   */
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

  /** True once `stopAll` has been called. From then on, a child's exit is expected. */
  get stopping(): boolean {
    return this.#stopped !== null;
  }

  /**
   * Stops every child with SIGTERM, and with SIGKILL after its grace period. Children stop one at a time in reverse
   * start order, because later ones depend on earlier ones and may still have data to send them. Resolves when all have
   * exited.
   */
  stopAll(): Promise<void> {
    this.#stopped ??= this.stopExcept(null);
    return this.#stopped;
  }

  async stopExcept(kept: string | null): Promise<void> {
    const inOrder = [...this.#specs.values()]
      .filter(({ name }) => name !== kept)
      .toReversed()
      .toSorted((a, b) => Number(a.stopsLast === true) - Number(b.stopsLast === true));
    for (const { name, beforeStop } of inOrder) {
      await beforeStop?.();
      if (this.stopping) this.#ended.add(name);
      for (const running of this.#running) if (running.name === name) await endOne(running);
    }
  }
}

async function endOne({ process, exit, graceMs }: Running): Promise<void> {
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

/** Signals a child's whole process group, so that its subprocesses end with it. */
export function signalGroup(child: ChildProcess | null, signal: NodeJS.Signals): void {
  if (child?.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
  try {
    process.kill(-child.pid, signal);
  } catch {
    child.kill(signal);
  }
}
