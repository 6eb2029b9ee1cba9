import { sleep } from "../sdk/transport.ts";
import { SECOND_MS } from "../shared/durations.ts";
import { ApiProblem } from "./api/answers.ts";
import { processValue } from "./process-value.ts";

export const DRAIN_SECONDS_DEFAULT = 30;
/** How long a call that was cut has to settle and send its error. */
const CUT_WAIT_MS = 2 * SECOND_MS;

/** Why a model call is refused or cut. */
export class ServerStopping extends ApiProblem {
  constructor() {
    super("unavailable", "The server is shutting down. Retry the request.", { retryAfterMs: 2 * SECOND_MS });
  }
}

/** Unlike a shutdown, this follows from the request, so the call is billed as a timeout. */
export class TimeLimitReached extends ServerStopping {
  override readonly message =
    "The call reached the time limit of this server's host. Request a shorter answer.";
}

/** The model calls of a process, so that it can let them finish before it stops. */
export class Drain {
  readonly #work = new Set<Promise<unknown>>();
  /** A set's discarded tables keep their entries until a full collection, so an entry is emptied when its call ends. */
  readonly #calls = new Set<{ call?: AbortController }>();
  #isDraining = false;

  /** New model calls must be refused. */
  get isDraining(): boolean {
    return this.#isDraining;
  }

  /** Delays the stop for `work`, which must not reject. */
  track(work: Promise<unknown>): void {
    this.#work.add(work);
    void work.finally(() => this.#work.delete(work));
  }

  /** Tracks a call until its response is `closed`. The signal aborts with `clientLeft`, or with `ServerStopping`. */
  startCall(clientLeft: AbortSignal, closed: Promise<unknown>): AbortSignal {
    if (clientLeft.aborted) return clientLeft;
    const call = new AbortController();
    clientLeft.addEventListener("abort", () => call.abort());
    const entry: { call?: AbortController } = { call };
    this.#calls.add(entry);
    this.track(
      closed.finally(() => {
        entry.call = undefined;
        this.#calls.delete(entry);
      }),
    );
    return call.signal;
  }

  /** Gives running calls `drainMs` to finish, or until `hurry` aborts, and then cuts them. Returns how many were cut. */
  async run(drainMs: number, hurry?: AbortSignal, beforeCut?: () => void): Promise<number> {
    this.#isDraining = true;
    await this.wait(drainMs, hurry);
    beforeCut?.();
    const { size } = this.#calls;
    for (const { call } of this.#calls) call?.abort(new ServerStopping());
    if (size > 0) await this.wait(CUT_WAIT_MS);
    return size;
  }

  /** Resolves when nothing is tracked, or after `waitMs`. */
  async wait(waitMs: number, hurry?: AbortSignal): Promise<void> {
    if (hurry?.aborted) return;
    const done = new AbortController();
    hurry?.addEventListener("abort", () => done.abort());
    const finish = async (): Promise<void> => {
      while (this.#work.size > 0) await Promise.all(this.#work);
    };
    await Promise.race([finish(), sleep(waitMs, done.signal)]);
    done.abort();
  }
}

const kept = processValue<Drain>("drain");

export function processDrain(): Drain {
  return kept.get() ?? kept.set(new Drain());
}
