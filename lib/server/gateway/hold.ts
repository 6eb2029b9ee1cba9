import { getFunctionName } from "convex/server";
import { waitsForJobs } from "../../rules/gate/running-jobs.ts";
import { holdModelCall, type HoldSizes, holdSizes, type ModelRequest } from "../../sdk/metering/hold.ts";
import { admitWithRefresh } from "../backend/admission.ts";
import { retryForCaller } from "../backend/conflict-retry.ts";
import { convexApi, type Sent } from "../backend/convex-functions.ts";
import type { Caller, ConvexGateway } from "../backend/convex.ts";
import type { ServerDeps } from "../deps.ts";
import { billed, type BilledCall, meteringOf, type Payer } from "./billing.ts";
import type { Confirmation } from "./confirmation.ts";
import type { HoldWaits } from "./hold-waits.ts";
import type { Assumed } from "./payers.ts";
import type { Settlements } from "./settlements.ts";

export interface HoldContext {
  readonly holdWaits: HoldWaits;
  readonly settlements: Settlements;
  /** Set if the payer is only remembered. */
  readonly confirmation?: Confirmation;
  /** Whether the client has left or the server is stopping. */
  readonly isAbandoned: () => boolean;
  readonly waitUntil: (work: Promise<unknown>) => void;
}

/** Holds units for a call as the service, under the SDK's billing rules. Throws `HoldfastApiError` for a refusal. */
export async function holdCall(
  payer: Payer,
  { input, output }: Pick<ModelRequest, "input" | "output">,
  deps: ServerDeps,
  context: HoldContext,
): Promise<BilledCall> {
  const request = { input, output, modelId: payer.model.name };
  const sizes = (): HoldSizes => holdSizes(metering, request);
  const metering = meteringOf(payer, { ...deps, convex: waiting(payer.accountId, sizes, deps, context) });
  return billed(await holdModelCall(metering, request), payer.accountId, deps, context);
}

/** Makes the admission wait for other jobs to end. This is below the API, which therefore sees and counts one request. */
function waiting(
  accountId: string,
  sizes: () => HoldSizes,
  deps: ServerDeps,
  { holdWaits, isAbandoned, confirmation }: HoldContext,
): ConvexGateway {
  const { convex } = deps;
  const admit = (args: Sent<typeof convexApi.gate.admit>, caller?: Caller): Promise<unknown> =>
    holdWaits.admit(accountId, {
      attempt(willRetry) {
        const wait = { willRetry, ...sizes() };
        // The API would repeat the whole wait after a write conflict.
        const sendWith = (assumed?: Assumed) =>
          retryForCaller(
            () => convex.mutation(convexApi.gate.admit, { wait, assumed, ...args }, caller),
            deps,
          );
        const send = () => confirmation?.attempt(sendWith) ?? sendWith();
        return admitWithRefresh(send, { action: (ref, sent) => convex.action(ref, sent, caller) }, deps);
      },
      isHeld: (answer) => answer.kind === "refused" && waitsForJobs(answer.refusal),
      isAbandoned,
    });
  return {
    query: (...call) => convex.query(...call),
    action: (...call) => convex.action(...call),
    async mutation(ref, args, caller) {
      const name = getFunctionName(ref);
      if (name === "gate:admit") return await admit(args, caller);
      const answer = await convex.mutation(ref, args, caller);
      if (name === "gate:settle") holdWaits.wake(accountId);
      return answer;
    },
  };
}
