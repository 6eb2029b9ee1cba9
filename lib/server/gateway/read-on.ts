import type { Model } from "../../gateway/model.ts";
import type { ResponseReader } from "../../gateway/response.ts";
import type { OutputEstimate } from "../../sdk/metering/estimate.ts";

export class ClientLeft extends Error {
  override readonly name = "ClientLeft";
}

export interface ReadOnRules {
  readonly onDisconnect: Model["onDisconnect"];
  readonly readOnMs: number;
  /** Whether this much more output costs less than the error that an estimate could have. */
  readonly isCheap: (outputTokens: number, isInputKnown: boolean) => boolean;
  readonly onAbandoned: () => void;
  /** Makes a shutdown wait for `ended`. The signal aborts when it can wait no longer. */
  readonly outlive: (ended: Promise<unknown>) => AbortSignal;
}

/**
 * Decides how long a call continues after its client has left. Usage arrives last, and without it the bill is an estimate
 * that misses cached input and hidden reasoning.
 */
export class ReadOn {
  readonly #rules: ReadOnRules;
  readonly #output: OutputEstimate;
  readonly #cancel: () => void;
  #left: { readonly outputTokens: number; readonly end: () => void } | undefined;
  #isEnded = false;
  hasClientLeft = false;

  constructor(rules: ReadOnRules, output: OutputEstimate, cancel: (reason: Error) => void) {
    this.#rules = rules;
    this.#output = output;
    this.#cancel = () => cancel(new ClientLeft());
  }

  clientLeft(): void {
    if (this.hasClientLeft) return;
    this.hasClientLeft = true;
    // Some servers keep the connection open after the last event.
    if (this.#isEnded) return this.#cancel();
    const { onDisconnect, readOnMs, outlive, onAbandoned } = this.#rules;
    onAbandoned();
    const timer = onDisconnect === "finish" ? undefined : setTimeout(this.#cancel, readOnMs);
    const ended = new Promise<void>((end) => (this.#left = { outputTokens: this.#output.likely, end }));
    outlive(ended.then(() => clearTimeout(timer))).addEventListener("abort", this.#cancel);
  }

  /** Call it after each piece of an unfinished answer. */
  checkOutput(reader: ResponseReader): void {
    const { onDisconnect, isCheap } = this.#rules;
    if (this.#left === undefined || onDisconnect === "finish") return;
    const furtherTokens = this.#output.likely - this.#left.outputTokens;
    const { inputTokens, cacheReadTokens } = reader.usage;
    const isInputKnown = Boolean(inputTokens) && cacheReadTokens !== undefined;
    if (furtherTokens > 0 && !isCheap(furtherTokens, isInputKnown)) this.#cancel();
  }

  /** No more usage can arrive. */
  end(): void {
    this.#isEnded = true;
    this.#left?.end();
  }
}
