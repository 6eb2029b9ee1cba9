import { holdModelCall, type ModelRequest } from "../../sdk/metering/hold.ts";
import type { ServerDeps } from "../deps.ts";
import { billed, type BilledCall, meteringOf, type Payer } from "./billing.ts";

/** Holds units for a call as the service, under the SDK's billing rules. Throws `HoldfastApiError` for a refusal. */
export async function holdCall(
  payer: Payer,
  { input, output }: Pick<ModelRequest, "input" | "output">,
  deps: ServerDeps,
  waitUntil: (work: Promise<unknown>) => void,
): Promise<BilledCall> {
  const call = await holdModelCall(meteringOf(payer, deps), { input, output, modelId: payer.model.name });
  return billed(call, payer.accountId, deps, waitUntil);
}
