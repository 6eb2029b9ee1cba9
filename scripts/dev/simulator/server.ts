/** The simulated HTTP server. It calls the engine over a lossy network, and retries the calls that are safe to repeat. */
import { getFunctionName, makeFunctionReference } from "convex/server";
import { ConvexError } from "convex/values";

import { conflictWaitMs } from "../../../lib/rules/gate/conflict-retry.ts";
import { SYSTEM_CALLER, type Caller } from "../../../lib/local-convex/invocation.ts";
import { BackendError, type ConvexGateway } from "../../../lib/server/backend/convex.ts";
import { batchGateCalls } from "../../../lib/server/backend/gate-batches.ts";
import type { RandomChoices } from "./chance.ts";
import { isConflict, NoResponseError, type CallKind, type Deployment } from "./deployment.ts";
import type { Faults } from "./faults.ts";
import type { SimulatedMachine } from "./event-loop.ts";

export const SERVER_SECRET = "a".repeat(64);
export const OPERATOR_KEY_HASH = "0f".repeat(32);
export const SERVICE_KEY_HASH = "5e".repeat(32);

const WIRE_MS_MAX = 4;
/** The maximum number of attempts at one call. It is high enough to keep retrying until a crashed engine is back. */
const TRIES_MAX = 12;
const RETRY_MS_MAX = 1_500;

/** Wraps a network or function error, classified as the real server's Convex gateway would classify it. */
class WireError extends BackendError {
  readonly original: unknown;

  constructor(original: unknown) {
    super(
      original instanceof NoResponseError ? "unreachable" : isConflict(original) ? "conflict" : "failed",
      "wire",
    );
    this.original = original;
  }
}

export class Server {
  /** Batches concurrent gate writes for the same account, as the real server does. */
  private readonly gateway: ConvexGateway;
  readonly machine: SimulatedMachine;
  private readonly deployment: Deployment;
  private readonly faults: Faults;
  private readonly chance: RandomChoices;
  private readonly onLostResponse: (args: object) => void;

  constructor(
    machine: SimulatedMachine,
    deployment: Deployment,
    faults: Faults,
    chance: RandomChoices,
    nowMs: () => number,
    onLostResponse: (args: object) => void,
  ) {
    this.machine = machine;
    this.deployment = deployment;
    this.faults = faults;
    this.chance = chance;
    this.onLostResponse = onLostResponse;
    this.gateway = batchGateCalls(this.bareGateway(), nowMs);
  }

  /** Makes one call without retrying. Throws `NoResponseError` if the request or its response is lost. */
  async once<Result>(
    kind: CallKind,
    path: string,
    args: object,
    caller: Caller = SYSTEM_CALLER,
  ): Promise<Result> {
    const { machine, chance, faults } = this;
    await machine.sleep(chance.share() * WIRE_MS_MAX);
    if (chance.happens(faults.lostRequest)) throw new NoResponseError("the request was lost");
    const result = await this.deployment.call<Result>(kind, path, args, caller);
    await machine.sleep(chance.share() * WIRE_MS_MAX);
    if (!chance.happens(faults.lostReply)) return result;
    this.onLostResponse(args);
    throw new NoResponseError("the reply was lost");
  }

  /**
   * Makes a call and retries it until it gets a response, so use it only for idempotent calls. Returns null if the
   * retries run out.
   */
  async call<Result>(
    kind: CallKind,
    path: string,
    args: object,
    caller: Caller = SYSTEM_CALLER,
  ): Promise<Result | null> {
    return this.repeated(() => this.once<Result>(kind, path, args, caller));
  }

  /** Returns a client that authenticates with this key hash. A service key also names the customer that it acts for. */
  as(keyHash: string, onBehalfOf?: string) {
    const keys = { serverSecret: SERVER_SECRET, keyHash, ...(onBehalfOf && { onBehalfOf }) };
    return {
      query: <Result>(path: string, args: object = {}) =>
        this.call<Result>("query", path, { ...keys, ...args }),
      mutation: <Result>(path: string, args: object = {}) =>
        this.repeated(() => this.gathered<Result>(path, { onBehalfOf, ...args }, keyHash)),
      action: <Result>(path: string, args: object = {}) =>
        this.call<Result>("action", path, { ...keys, ...args }),
    };
  }

  private async gathered<Result>(path: string, args: object, keyHash: string): Promise<Result> {
    const mutation = makeFunctionReference<"mutation", never, Result>(path);
    const { onBehalfOf: customer, ...own } = args as { onBehalfOf?: string };
    return await this.gateway.mutation(mutation, own, { kind: "key", keyHash, customer });
  }

  private bareGateway(): ConvexGateway {
    const sender =
      (kind: CallKind): ConvexGateway["mutation"] =>
      async (ref, args, caller) => {
        const key = caller?.kind === "key" ? { keyHash: caller.keyHash, onBehalfOf: caller.customer } : {};
        try {
          return await this.once(kind, getFunctionName(ref), {
            serverSecret: SERVER_SECRET,
            ...key,
            ...args,
          });
        } catch (error) {
          throw new WireError(error);
        }
      };
    return {
      query: sender("query"),
      mutation: sender("mutation"),
      action: sender("action"),
    } as ConvexGateway;
  }

  async repeated<Result>(attempt: () => Promise<Result>): Promise<Result | null> {
    let conflicts = 0;
    for (let tries = 1; ; tries += 1) {
      try {
        return await attempt();
      } catch (thrown) {
        const error = thrown instanceof WireError ? thrown.original : thrown;
        const fault = error instanceof BackendError ? error.fault : undefined;
        // A call that timed out in the batch queue was never sent. Retry it like a call whose response was lost.
        const isLost = error instanceof NoResponseError || fault === "unreachable";
        const isBusy = isConflict(error) || fault === "conflict";
        // Convert a batched call's refusal into the ConvexError that the call would have thrown outside a batch.
        if (error instanceof BackendError && fault === "refused")
          throw new ConvexError({ code: error.refusedCode, message: error.message });
        if (!isLost && !isBusy) throw error;
        if (!isLost) conflicts += 1;
        const waitMs = isLost
          ? Math.ceil(this.chance.share() * RETRY_MS_MAX)
          : conflictWaitMs(conflicts, this.chance.share());
        if (waitMs === null || tries >= TRIES_MAX) return null;
        await this.machine.sleep(waitMs);
      }
    }
  }
}
