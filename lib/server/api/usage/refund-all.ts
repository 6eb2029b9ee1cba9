import { sumParts } from "../../../rules/ledger/parts.ts";
import { mergeRefundWarnings } from "../../../rules/usage/refund-warnings.ts";
import { isBackendBusy } from "../../backend/conflict-retry.ts";
import { type CallArgs, type CallResult, convexApi } from "../../backend/convex-functions.ts";
import { type JsonResponse, jsonResponse } from "../responses.ts";
import type { RouteContext } from "../route.ts";

type Refund = typeof convexApi.usage.refund;
type Context = Pick<RouteContext<unknown, unknown>, "backend" | "deps">;

/** The pauses between reads of a refund of clicks. They add up to less than half of the SDK's timeout. */
const POLL_PAUSES_MS = [20, 50, 100, 200, 400, ...Array.from({ length: 16 }, () => 500)];

/**
 * Refunds a job, an event or clicks. A run takes one transaction per page of children, and the result is their sum. If a
 * transaction fails, a retry replays the finished pages and then continues.
 */
export async function refundAll(
  { backend, deps }: Context,
  request: CallArgs<Refund>,
): Promise<CallResult<Refund>> {
  let isShort: true | undefined;
  const refundPage = async (resumeAfter?: number): Promise<CallResult<Refund>> => {
    try {
      return await backend.mutation(convexApi.usage.refund, { ...request, resumeAfter, isShort });
    } catch (error) {
      if (isShort || request.jobId === undefined || !isBackendBusy(error)) throw error;
      // The queue keeps only this server's jobs out of the way.
      isShort = true;
      return await refundPage(resumeAfter);
    }
  };
  const first = await refundPage();
  if (first.progress !== undefined)
    return await waitForClickRefund({ backend: backend.forCustomer(undefined), deps }, first.progress.id);
  const pages = [first];
  for (let { resumeAfter } = first; resumeAfter !== undefined;) {
    const page = await refundPage(resumeAfter);
    pages.push(page);
    ({ resumeAfter } = page);
  }
  const refunds = pages.map(({ refund }) => refund);
  const refundedUnits = refunds.reduce((sum, refund) => sum + refund.refundedUnits, 0);
  return {
    refund: { ...first.refund, ...sumParts(refunds), refundedUnits },
    // A page whose jobs used nothing has nothing to replay.
    replayed:
      pages.some(({ replayed }) => replayed) &&
      pages.every(({ replayed, refund }) => replayed || refund.refundedUnits === 0),
    warnings: mergeRefundWarnings(pages),
  };
}

/** Returns the result of a refund of clicks, or its progress if it takes too long. */
export async function waitForClickRefund(
  { backend, deps }: Context,
  refundId: string,
): Promise<CallResult<Refund>> {
  for (let reads = 0; ; reads += 1) {
    const result = await backend.query(convexApi.clickRefunds.get, { refundId });
    const pauseMs = POLL_PAUSES_MS[reads];
    if (result.progress?.isDone || pauseMs === undefined) return result;
    await deps.sleep(pauseMs);
  }
}

export function refundResponse(result: CallResult<Refund>): JsonResponse<CallResult<Refund>> {
  return jsonResponse(result, result.progress?.isDone === false ? 202 : 200);
}
