/**
 * The simulation's event loop. Every timer and asynchronous task goes through it, and a seeded random choice picks the
 * next one to run. Time is virtual, and advances only when a timer fires.
 */
import { AsyncResource } from "node:async_hooks";
import { setImmediate as realImmediate } from "node:timers/promises";

import type { EngineHost } from "../../../lib/local-convex/host.ts";
import type { RandomChoices } from "./chance.ts";

interface Task {
  readonly run: () => void;
  readonly machine: SimulatedMachine;
  dueMs: number;
  readonly order: number;
  /** For intervals: the time from one run to the next. */
  readonly everyMs: number | null;
  isCancelled: boolean;
}

/** A simulated machine. Turning it off drops all its pending tasks and timers. */
export interface SimulatedMachine {
  readonly host: EngineHost;
  isOn(): boolean;
  sleep(ms: number): Promise<void>;
  turnOff(): void;
}

/** The probability that a timer fires ahead of tasks that are ready, as on a slow machine. */
const TIMER_FIRST = 1 / 12;
/** Only a timer that is due within this time can fire ahead of ready tasks. */
const TIMER_FIRST_MS = 5;
const REAL_EVERY = 500;

export class SimulatedEventLoop {
  /** Virtual milliseconds since the start. */
  elapsedMs = 0;
  /** The number of tasks run so far. */
  count = 0;
  private readonly ready: Task[] = [];
  private readonly timers: Task[] = [];
  private orders = 0;
  private readonly chance: RandomChoices;

  constructor(chance: RandomChoices) {
    this.chance = chance;
  }

  /** Creates a machine whose functions use `fetchFn` for network requests. */
  machine(fetchFn: typeof fetch = noFetch): SimulatedMachine {
    let isOn = true;
    const machine: SimulatedMachine = {
      isOn: () => isOn,
      turnOff: () => {
        isOn = false;
      },
      sleep: (ms) =>
        new Promise((resolve) => {
          this.add(machine, resolve, ms, null);
        }),
      host: {
        elapsedMs: () => this.elapsedMs,
        cpuMs: () => this.elapsedMs,
        recentCpuMs: () => this.elapsedMs,
        setImmediate: (run) => void this.add(machine, run, null, null),
        setTimeout: (run, ms = 0) => this.add(machine, inContext(run), Math.max(1, ms), null),
        clearTimeout: cancel,
        setInterval: (run, ms = 0) => this.add(machine, inContext(run), Math.max(1, ms), ms),
        clearInterval: cancel,
        flushFile: () => new Promise((resolve) => void this.add(machine, resolve, null, null)),
        fetch: fetchFn,
      },
    };
    return machine;
  }

  /** Runs tasks until `isDone` returns true or no task is left. */
  async drive(isDone: () => boolean): Promise<void> {
    while (!isDone()) {
      const task = this.next();
      if (task === null) return;
      this.count += 1;
      if (task.everyMs !== null) this.add(task.machine, task.run, task.everyMs, task.everyMs, task);
      task.run();
      // Yield so that the task's promise chains run until they wait on this loop again: Node drains microtasks before
      // the next tick. An occasional real event loop turn lets the process handle real I/O and timers.
      await (this.count % REAL_EVERY === 0 ? realImmediate() : nextTick());
    }
  }

  /**
   * Queues a task. For an interval, `again` is its existing task, which is reused so that cancelling it stops later
   * runs.
   */
  private add(
    machine: SimulatedMachine,
    run: () => void,
    delayMs: number | null,
    everyMs: number | null,
    again?: Task,
  ): Task {
    const dueMs = this.elapsedMs + (delayMs ?? 0);
    if (again !== undefined) {
      again.dueMs = dueMs;
      push(this.timers, again);
      return again;
    }
    const task = { run, machine, dueMs, order: this.orders++, everyMs, isCancelled: false };
    if (delayMs === null) this.ready.push(task);
    else push(this.timers, task);
    return task;
  }

  private next(): Task | null {
    for (;;) {
      const timer = this.timers[0];
      const isTimerFirst =
        this.ready.length === 0 ||
        (timer !== undefined &&
          timer.dueMs <= this.elapsedMs + TIMER_FIRST_MS &&
          this.chance.happens(TIMER_FIRST));
      const task = isTimerFirst ? this.takeTimer() : this.takeReady();
      if (task === null) return null;
      if (!task.isCancelled && task.machine.isOn()) return task;
    }
  }

  private takeTimer(): Task | null {
    const task = pop(this.timers);
    if (task === null) return null;
    // Advance virtual time to the timer's due time.
    this.elapsedMs = Math.max(this.elapsedMs, task.dueMs);
    return task;
  }

  private takeReady(): Task {
    const at = this.chance.below(this.ready.length);
    const task = this.ready[at]!;
    const last = this.ready.pop()!;
    if (last !== task) this.ready[at] = last;
    return task;
  }
}

/** Binds a callback to the current async context, as Node's timers do. */
function inContext(run: () => void): () => void {
  const context = new AsyncResource("turn");
  return () => context.runInAsyncScope(run);
}

/** `process.nextTick` is much cheaper than a real event loop turn, which polls the system for events. */
function nextTick(): Promise<void> {
  return new Promise((resolve) => {
    process.nextTick(resolve);
  });
}

function cancel(timer: unknown): void {
  if (timer !== undefined && timer !== null) (timer as Task).isCancelled = true;
}

function noFetch(): never {
  throw new Error("network access is disabled in the simulator");
}

/** The order of the timer heap: by due time, and then by creation order. */
function isBefore(one: Task, other: Task): boolean {
  return one.dueMs === other.dueMs ? one.order < other.order : one.dueMs < other.dueMs;
}

function push(heap: Task[], task: Task): void {
  let at = heap.length;
  heap.push(task);
  while (at > 0) {
    const parent = (at - 1) >> 1;
    if (!isBefore(task, heap[parent]!)) break;
    heap[at] = heap[parent]!;
    at = parent;
  }
  heap[at] = task;
}

function pop(heap: Task[]): Task | null {
  const top = heap[0];
  const task = heap.pop();
  if (top === undefined || task === undefined) return null;
  if (heap.length === 0) return top;
  let at = 0;
  for (;;) {
    let child = 2 * at + 1;
    if (child >= heap.length) break;
    if (child + 1 < heap.length && isBefore(heap[child + 1]!, heap[child]!)) child += 1;
    if (!isBefore(heap[child]!, task)) break;
    heap[at] = heap[child]!;
    at = child;
  }
  heap[at] = task;
  return top;
}
