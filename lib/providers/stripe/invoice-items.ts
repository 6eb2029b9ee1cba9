import { literals } from "convex-helpers/validators";
import { type Infer, v } from "convex/values";

/* An amount that a seller has asked Holdfast to put on a subscriber's next invoice. */

/**
 * The metadata key that links an invoice item to the request that created it. Holdfast uses it to detect duplicates.
 * Idempotency keys are not enough, because they expire, and a database restore loses the record of what was sent.
 */
export const ITEM_METADATA_KEY = "holdfast_item";

export const ITEM_STATUSES = ["unsent", "pending", "invoiced", "failed"] as const;
export const ITEM_FAILURES = ["rejected", "subscription_ended", "deleted", "voided", "other_amount"] as const;

export const itemViewValidator = v.object({
  /** The key of the adjustment or, for a correction, the id of the review or the refunds that it settles. */
  key: v.string(),
  source: literals("adjustment", "correction"),
  cycle: v.string(),
  amount: v.string(),
  currency: v.string(),
  description: v.string(),
  status: literals(...ITEM_STATUSES),
  failure: v.optional(literals(...ITEM_FAILURES)),
  invoiceId: v.optional(v.string()),
  createdAtMs: v.number(),
});
export type ItemView = Infer<typeof itemViewValidator>;

export const itemRequestValidator = itemViewValidator
  .pick("source", "cycle", "amount", "currency", "description")
  .extend({
    /** Stripe's idempotency key. */
    id: v.string(),
    mark: v.string(),
    customer: v.string(),
    subscription: v.string(),
    /** Stripe's id of the item, once that is known. */
    itemId: v.optional(v.string()),
    /** The draft invoice that takes the item, instead of the subscription's next invoice. */
    draftId: v.optional(v.string()),
    maySend: v.boolean(),
  });
export type ItemRequest = Infer<typeof itemRequestValidator>;

/** The result of looking up or creating an invoice item at Stripe. */
export const invoiceItemResultValidator = v.union(
  v.object({
    kind: v.literal("found"),
    itemId: v.string(),
    amount: v.string(),
    invoiceId: v.optional(v.string()),
  }),
  v.object({ kind: v.literal("absent") }),
  v.object({ kind: v.literal("rejected"), error: v.string() }),
);
export type InvoiceItemResult = Infer<typeof invoiceItemResultValidator>;

type ItemState = Pick<ItemView, "status" | "failure">;

const failed = (failure: ItemView["failure"]): ItemState => ({ status: "failed", failure });

/**
 * Derives an invoice item's status from what Stripe returned. `isLive` is whether the subscription was in effect before
 * Stripe was queried. `invoiceStatus` is the status of the item's invoice, if known.
 */
export function invoiceItemStateOf(
  before: ItemState & Pick<ItemView, "amount">,
  read: InvoiceItemResult,
  isLive: boolean,
  invoiceStatus: string | undefined,
): ItemState {
  if (read.kind === "rejected") return failed("rejected");
  if (read.kind === "absent") return failed(before.failure ?? (isLive ? "deleted" : "subscription_ended"));
  if (Number(read.amount) !== Number(before.amount)) return failed("other_amount");
  if (invoiceStatus === "void") return failed("voided");
  if (invoiceStatus !== undefined && invoiceStatus !== "draft")
    return { status: "invoiced", failure: undefined };
  return isLive || read.invoiceId !== undefined
    ? { status: "pending", failure: undefined }
    : failed("subscription_ended");
}

export const FAILURE_TEXTS: Readonly<Record<NonNullable<ItemView["failure"]>, string>> = {
  rejected: "Stripe rejected it",
  subscription_ended: "the subscription ended first",
  deleted: "it was deleted in Stripe",
  voided: "its invoice was voided",
  other_amount: "Stripe already has an item with this key and another amount",
};
