import { overdueBlock } from "../../../lib/gate/overdue";
import type { PaymentOverdue } from "../../../lib/gate/types";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";

type Reader = Pick<QueryCtx, "db">;

/**
 * The refusal of new jobs of a customer who owes; null when there is none. Whoever owes nothing costs no read, and an
 * admission no conflict with a change of the settings.
 */
export async function findBlock(
  ctx: Reader,
  { overdueSinceMs }: Doc<"accounts">,
  nowMs: number,
): Promise<PaymentOverdue | null> {
  if (overdueSinceMs === null) return null;
  return overdueBlock(overdueSinceMs, (await findSettings(ctx))?.overdueBlockDays ?? null, nowMs);
}

export function findSettings(ctx: Reader): Promise<Doc<"settings"> | null> {
  return ctx.db.query("settings").first();
}
