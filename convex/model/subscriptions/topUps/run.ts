import type { Stripe } from "stripe";
import { unreachable } from "../../../../lib/shared/assert";
import {
  connectStripe,
  failureOf,
  isKeyRefused,
  StripeSetupError,
} from "../../../../lib/providers/stripe/client";
import {
  discardDraft,
  draftTopUp,
  finalizeTopUp,
  isCardMissing,
  listConsentSessionIds,
  listTopUps,
  payTopUp,
  syncTopUpToggleTime,
  voidTopUp,
} from "../../../../lib/providers/stripe/top-up-calls";
import { hasAgreedPrice, type TopUpInvoice } from "../../../../lib/providers/stripe/top-up-invoices";
import { internal } from "../../../_generated/api";
import type { ActionCtx } from "../../../_generated/server";
import { refreshStripeObject } from "../reads/refresh";
import type { Claim, TopUpRunOutcome } from "./queue";
import type { StripeTopUpState, TopUpStep } from "./steps";

/**
 * The maximum number of steps per run. A purchase takes five. After a backup is restored, each grant that was lost
 * takes one more.
 */
const STEPS_MAX = 50;

/**
 * Runs the top-up rule that has been due longest. A run starts by reading the state at Stripe, so it is safe to repeat
 * after any failure.
 */
export async function runTopUp(ctx: ActionCtx): Promise<void> {
  const { queue } = internal.model.subscriptions.topUps;
  const claim: Claim | null = await ctx.runMutation(queue.claim, {});
  if (claim === null) return;
  let end: TopUpRunOutcome;
  try {
    end = await takeSteps(ctx, connectStripe(process.env), claim);
  } catch (thrown) {
    const failure = failureOf(thrown);
    const { error } = failure;
    const isInvalid =
      thrown instanceof StripeSetupError || (failure.kind === "rejected" && failure.isInvalid);
    end = { kind: isInvalid || isKeyRefused(error) ? "refused" : "failed", error };
    // oxlint-disable-next-line no-console -- The console is the function log on Convex.
    console.error(`auto_top_up_failed: account ${claim.accountId}: ${error}`);
  }
  await ctx.runMutation(queue.finish, { ticket: claim.ticket, end });
}

async function takeSteps(ctx: ActionCtx, stripe: Stripe, claim: Claim): Promise<TopUpRunOutcome> {
  const { ticket, customer } = claim;
  const decidedAtMs = await syncTopUpToggleTime(stripe, customer, ticket.decidedAtMs);
  if (decidedAtMs === "deleted") return { kind: "deleted" };
  if (decidedAtMs === "missing") return { kind: "missing", error: `Stripe has no customer ${customer}` };
  const invoices = await listTopUps(stripe, claim);
  const consentIds = await listConsentSessionIds(stripe, claim, ticket.decidedAtMs);
  let seen: StripeTopUpState = { decidedAtMs, invoices, consentIds, appliedIds: [] };
  for (let count = 0; count < STEPS_MAX; count += 1) {
    const step: TopUpStep = await ctx.runMutation(internal.model.subscriptions.topUps.steps.next, {
      ticket,
      seen,
    });
    if (!("id" in step) && step.kind !== "draft") return step;
    seen = await take(ctx, stripe, claim, step, seen);
  }
  return { kind: "failed", error: `The run did not end within ${STEPS_MAX} steps` };
}

async function take(
  ctx: ActionCtx,
  stripe: Stripe,
  { accountId, customer }: Claim,
  step: Exclude<TopUpStep, { kind: "done" | "interrupted" }>,
  seen: StripeTopUpState,
): Promise<StripeTopUpState> {
  const without = (id: string): TopUpInvoice[] => seen.invoices.filter((each) => each.id !== id);
  const showing = (invoice: TopUpInvoice): StripeTopUpState => ({
    ...seen,
    invoices: [...without(invoice.id), invoice],
  });
  switch (step.kind) {
    case "grant":
      await refreshStripeObject(ctx, stripe, step.id);
      return { ...seen, appliedIds: [...seen.appliedIds, step.id] };
    case "discard":
      await discardDraft(stripe, step.id);
      return { ...seen, invoices: without(step.id) };
    case "void":
      return showing(await voidTopUp(stripe, step.id));
    case "draft": {
      const draft = await draftTopUp(stripe, { ...step, accountId, customer }).catch((thrown: unknown) => {
        if (isCardMissing(thrown)) return null;
        throw thrown;
      });
      if (draft === null) return { ...seen, isCardRemoved: true };
      if (!hasAgreedPrice(draft, step))
        throw new StripeSetupError(`The draft invoice ${draft.id} does not have the pack's price`);
      return { ...showing(draft), draftId: draft.id };
    }
    case "finalize":
      return showing(await finalizeTopUp(stripe, step.id));
    case "pay": {
      const { invoice, isCardRemoved } = await payTopUp(stripe, step.id, step.paymentMethod);
      return { ...showing(invoice), isCardRemoved };
    }
    default:
      return unreachable(step);
  }
}
