import { createHash } from "node:crypto";
import { MINUTE_MS } from "../../shared/durations.ts";
import { ServerStopping } from "../drain.ts";
import type { HandlerResponse } from "../http/messages.ts";
import type { GatewayCaller } from "./caller.ts";
import { CLIENT_LEFT, toGatewayErrorResponse } from "./errors.ts";

/** How long an answer waits for its client. The official clients retry within ten seconds. */
const KEEP_MS = MINUTE_MS;
/** The total length of the unstreamed answers that can wait. A batch of embeddings can be too long for it. */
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
  /** The length of the answer, once it has arrived unstreamed. */
  answerLength?: number;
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
  readonly #calls = new Set<AbandonedCall>();

  /** Returns the id of an abandoned call that `sent` repeats. Only a likely repeat is hashed. */
  find(sent: SentCall): string | undefined {
    let sentId: string | undefined;
    for (const { id, length } of this.#calls) {
      if (length === sent.text.length && id === (sentId ??= idOf(sent))) return id;
    }
    return undefined;
  }

  /** Hands over an answer once, so that a later request is a new call. */
  take(id: string): Promise<HandlerResponse> | undefined {
    const call = this.#calls.values().find((each) => each.id === id);
    if (call !== undefined) this.#calls.delete(call);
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

  async #keep(call: AbandonedCall): Promise<void> {
    this.#calls.add(call);
    // `deliver` reports a failure.
    const response = await call.answer.catch(() => null);
    call.answerLength = response instanceof Response ? 0 : (response?.text?.length ?? 0);
    const keptLength = this.#calls.values().reduce((sum, { answerLength = 0 }) => sum + answerLength, 0);
    // A client retries these statuses to reach the model again.
    const isRetried = response === null || response.status === 429 || response.status >= 500;
    if (isRetried || keptLength > KEPT_LENGTH_MAX) return void this.#calls.delete(call);
    setTimeout(() => {
      if (this.#calls.delete(call) && response instanceof Response) void response.body?.cancel();
    }, KEEP_MS).unref();
  }
}
