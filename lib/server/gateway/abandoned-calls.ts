import { createHash } from "node:crypto";
import { MINUTE_MS } from "../../shared/durations.ts";
import { ServerStopping } from "../drain.ts";
import type { HandlerResponse } from "../http/messages.ts";
import type { GatewayCaller } from "./caller.ts";
import { CLIENT_LEFT, toGatewayErrorResponse } from "./errors.ts";

/** How long an answer waits for its client. The official clients retry within ten seconds. */
const KEEP_MS = MINUTE_MS;
/** The total length of the answers that can wait. A batch of embeddings can be too long for it. */
const KEPT_LENGTH_MAX = 32 * 1024 * 1024;

/** What makes two requests the same call. Clients send no idempotency key. */
export interface SentCall {
  readonly caller: GatewayCaller;
  readonly path: string;
  readonly text: string;
}

interface AbandonedCall {
  readonly id: string;
  readonly length: number;
  readonly answer: Promise<HandlerResponse>;
  expiry?: NodeJS.Timeout;
}

function idOf({ caller, path, text }: SentCall): string {
  return createHash("sha256")
    .update(JSON.stringify([caller, path]))
    .update(text)
    .digest("base64");
}

/**
 * The calls of this process whose clients left before the response began. A client that times out sends its request
 * again, and then gets the answer that it has already paid for.
 */
export class AbandonedCalls {
  readonly #calls = new Map<Promise<HandlerResponse>, AbandonedCall>();
  /** Kept by answer, because a call can be taken and abandoned again. */
  readonly #lengths = new WeakMap<Promise<HandlerResponse>, number>();
  #keptLength = 0;

  /** Returns the id of an abandoned call that `sent` repeats. Only a likely repeat is hashed. */
  find(sent: SentCall): string | undefined {
    let sentId: string | undefined;
    for (const { id, length } of this.#calls.values()) {
      if (length === sent.text.length && id === (sentId ??= idOf(sent))) return id;
    }
    return undefined;
  }

  /** Hands over an answer once, so that a later request is a new call. */
  take(id: string): Promise<HandlerResponse> | undefined {
    const call = this.#calls.values().find((each) => each.id === id);
    if (call !== undefined) this.#remove(call);
    return call?.answer;
  }

  /** Waits for `answer`, and keeps it if the client leaves first. `signal` is the call's, from `accept`. */
  async deliver(
    sent: SentCall,
    answer: Promise<HandlerResponse>,
    signal: AbortSignal,
  ): Promise<HandlerResponse> {
    const hasLeft = (): boolean => signal.aborted && !(signal.reason instanceof ServerStopping);
    const keep = (): void => {
      if (hasLeft())
        void this.#keep({
          id: idOf(sent),
          length: sent.text.length,
          answer,
        });
    };
    keep();
    signal.addEventListener("abort", keep);
    const response = await answer.finally(() => signal.removeEventListener("abort", keep));
    return hasLeft() ? toGatewayErrorResponse(CLIENT_LEFT) : response;
  }

  /** Records how much of an answer is in memory, and drops it if the waiting answers are too long together. */
  setLength(answer: Promise<HandlerResponse>, length: number): void {
    const growth = length - this.#lengthOf(answer);
    this.#lengths.set(answer, length);
    const call = this.#calls.get(answer);
    if (call === undefined) return;
    this.#keptLength += growth;
    if (this.#keptLength > KEPT_LENGTH_MAX) void this.#drop(call);
  }

  #lengthOf(answer: Promise<HandlerResponse>): number {
    return this.#lengths.get(answer) ?? 0;
  }

  async #keep(call: AbandonedCall): Promise<void> {
    this.#calls.set(call.answer, call);
    this.#keptLength += this.#lengthOf(call.answer);
    // `deliver` reports a failure.
    const response = await call.answer.catch(() => null);
    if (this.#calls.get(call.answer) !== call) return;
    // A client retries these statuses to reach the model again.
    if (response === null || response.status === 429 || response.status >= 500) return this.#remove(call);
    call.expiry = setTimeout(() => void this.#drop(call), KEEP_MS).unref();
    if (!(response instanceof Response)) this.setLength(call.answer, response.text?.length ?? 0);
  }

  /** Frees an answer. The rest of a stream is still read for its usage. */
  async #drop(call: AbandonedCall): Promise<void> {
    this.#remove(call);
    const response = await call.answer;
    if (response instanceof Response) await response.body?.cancel();
  }

  #remove(call: AbandonedCall): void {
    this.#calls.delete(call.answer);
    this.#keptLength -= this.#lengthOf(call.answer);
    clearTimeout(call.expiry);
  }
}
