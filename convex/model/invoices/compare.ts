import { v } from "convex/values";
import type { Cycle } from "../../../lib/billing/cycle";
import { rounded, sum, times } from "../../../lib/billing/money";
import { factOf } from "../../../lib/reviews/stored";
import { must } from "../../../lib/shared/assert";
import {
  compareInvoices,
  describeDifference,
  type Evidence,
  invoicesOfCycle,
  isCharged,
} from "../../../lib/stripe/invoice-comparison";
import { readLineValidator, type UsageLine } from "../../../lib/stripe/invoices";
import { dashboardUrl } from "../../../lib/stripe/settings";
import type { Doc } from "../../_generated/dataModel";
import { internalMutation } from "../../_generated/server";
import { meteredFeatures } from "../catalog/features";
import { chargeOfGroup, groupsOf, type PricedLine } from "../ledger/lines";
import { findMark, metersOfCycle } from "../ledger/meterState";
import { unreportedLinesOf } from "../ledger/unreported";
import { EXPLAINING_KINDS, findInvoiceCheck } from "../providers/stripe/invoiceQueue";
import { findStripeMeter, type StripeMeter } from "../providers/stripe/outbox";
import { setFinding, withdrawReview } from "../reviews/findings";
import { reviewsOfAccount } from "../reviews/reads";
import { isLinked } from "../statements/invoicing";
import { readBilledStatement } from "../statements/statement";
import { listSentFeatures } from "../stripe/eventNames";
import { subscriberChanges } from "../terms/history";
import { type AccountReader, readAccount } from "../terms/reader";
import { invoicesSince, rowOfTicket, ticketValidator } from "./queue";
import { openUncollected, usageLinesOf } from "./store";

export const experimental_reuseContext = true;

/** Compares one ended cycle with the stored invoices. The rules are in lib/stripe/invoice-comparison.ts. */

const kind = "stripe_invoice_differs";

/** Returns false, and stores nothing, if the cycle needs a review and the pending items have not been read. */
export const run = internalMutation({
  args: { ticket: ticketValidator, cycle: v.string(), pendingItems: v.optional(v.array(readLineValidator)) },
  returns: v.boolean(),
  handler: async (ctx, { ticket, cycle: name, pendingItems }): Promise<boolean> => {
    if ((await rowOfTicket(ctx, ticket)) === null) return true;
    const [{ accountId }, nowMs] = [ticket, Date.now()];
    const reader = await readAccount(ctx, accountId, nowMs);
    const found = await gather(reader, name, await usageLinesOf(ctx, pendingItems ?? []));
    if (found === null) return true;
    const { reviews, isReporting, explained } = found;
    const before = await findInvoiceCheck(ctx, accountId, name);
    const isInReview = isReporting || reviews.some(({ status }) => status === "open");
    const evidence = {
      ...found.evidence,
      accepted: [isInReview ? "0" : explained, before?.acceptedDifference ?? "0"],
    };
    const invoicing = compareInvoices(evidence, nowMs);
    const { status, expectedAmount, invoicedAmount, creditedAmount } = invoicing;
    const needsReview = status === "differs" && !isInReview;
    if (needsReview && pendingItems === undefined) return false;

    // No comparison reports these invoices.
    for (const invoice of status === "not_checked" ? invoicesOfCycle(evidence) : [])
      if (!isCharged(invoice)) await openUncollected(ctx, accountId, invoice, nowMs);

    const missing = sum([expectedAmount ?? "0", times(sum([invoicedAmount ?? "0", explained]), -1)]);
    // Credit notes already explain their part of a shortfall.
    const difference = Number(missing) > 0 ? sum([missing, times(creditedAmount ?? "0", -1)]) : missing;
    const row = { invoicing, difference, ...(status === "matches" && { acceptedDifference: undefined }) };
    if (before !== null) await ctx.db.patch(before._id, row);
    const subject = before?._id ?? (await ctx.db.insert("invoiceChecks", { accountId, cycle: name, ...row }));
    if (needsReview) {
      const invoice = invoicesOfCycle(evidence).at(-1) ?? evidence.invoices.at(-1);
      const url = dashboardUrl(process.env, `invoices/${invoice?.id ?? ""}`);
      const facts = { explanation: describeDifference(evidence, invoicing), url };
      await setFinding(ctx, kind, { subject, accountId }, facts, nowMs);
    } else if (status !== "pending") {
      const note =
        status === "differs"
          ? "another review of this cycle comes first"
          : `the cycle's invoicing status is now ${status}`;
      const withdrawn =
        status === "matches" ? reviews.filter((each) => each.kind === "stripe_usage_discarded") : [];
      for (const review of [{ kind, subject } as const, ...withdrawn])
        await withdrawReview(ctx, review.kind, review.subject, { actor: "Stripe", note }, nowMs);
    }
    return true;
  },
});

interface Gathered {
  readonly evidence: Omit<Evidence, "accepted">;
  /** The other reviews of the cycle's usage, and the amount that they are about. */
  readonly reviews: readonly Doc<"reviews">[];
  readonly explained: string;
  /** The reporter has yet to send some usage, or to open its review. */
  readonly isReporting: boolean;
}

/** Null if no subscription bills the cycle. */
async function gather(
  reader: AccountReader,
  name: string,
  pendingItems: readonly UsageLine[],
): Promise<Gathered | null> {
  const { ctx, stored: account, nowMs } = reader;
  const {
    statement: { cycle, invoicing },
    billed,
  } = await readBilledStatement(ctx, account, name, nowMs);
  if (invoicing === undefined || invoicing.reason === "before_first_read") return null;
  const changes = await subscriberChanges(reader, cycle);
  const prices = changes.flatMap(({ subscriber }) => subscriber ?? []);
  const { currency } = must(prices.at(-1), `no subscription bills ${name}`);
  const meters = await stripeMetersOf(reader, cycle);
  // The seller can bill other products through other meters.
  const eventNames = new Set([
    null,
    ...meters.map(({ outbox }) => outbox.eventName),
    ...(await listSentFeatures(ctx)).map((each) => each.stripeEventName),
  ]);
  const isOurs = ({ eventName }: UsageLine): boolean => eventNames.has(eventName);
  const links = (await reader.agreements()).filter(isLinked);
  // A Stripe customer that was linked only before or after the cycle can have someone else's usage.
  const payers = new Set(
    links
      .filter(({ fromMs, untilMs }) => fromMs < cycle.endMs && (untilMs ?? Infinity) > cycle.startMs)
      .map(({ stripeCustomerId }) => stripeCustomerId),
  );

  const reviews = (await reviewsOfAccount(ctx, account._id, cycle.startMs).collect())
    .filter((review) => EXPLAINING_KINDS.has(review.kind) && review.status !== "withdrawn")
    .filter(
      (review) =>
        meters.some(({ meter }) => meter._id === review.subject) || factOf(review, "cycle") === name,
    );
  const unreported = await Promise.all(meters.map((meter) => unreportedAmount(reader, meter)));
  const marks = await Promise.all(meters.map(({ meter }) => findMark(ctx, meter._id)));
  const isDiscarded = reviews.some((review) => review.kind === "stripe_usage_discarded");
  return {
    reviews,
    explained: isDiscarded ? (invoicing.expectedAmount ?? "0") : rounded(sum(unreported), currency),
    isReporting: marks.some((mark) => mark !== null),
    evidence: {
      cycle,
      currency,
      expected: invoicing.expectedAmount,
      expectedLines: billed.filter(isLinked).length,
      isOffCycle: prices.some(({ isOffCycle }) => isOffCycle),
      links,
      invoices: (await invoicesSince(ctx, account._id, cycle.startMs)).map((each) => ({
        ...each,
        lines: each.lines.filter(
          (line) => line.cycle !== undefined || (isOurs(line) && payers.has(each.stripeCustomerId)),
        ),
      })),
      pendingItems: pendingItems.filter(isOurs),
    },
  };
}

async function stripeMetersOf({ ctx, account }: AccountReader, cycle: Cycle): Promise<StripeMeter[]> {
  const meters: (StripeMeter | null)[] = [];
  for (const feature of await meteredFeatures(ctx))
    for (const meter of await metersOfCycle(ctx, account._id, feature, cycle.name))
      meters.push(await findStripeMeter(ctx, meter));
  return meters.filter((meter) => meter !== null);
}

/** What the units cost that Stripe's meter lacks. Negative for refunded units that it has. */
async function unreportedAmount(reader: AccountReader, { meter, outbox }: StripeMeter): Promise<string> {
  const lines = await unreportedLinesOf(reader, meter, outbox.acceptedUnits + outbox.toleratedUnits);
  const unreported = new Map(lines.map(({ of, units }) => [of, units]));
  const groups = groupsOf([...unreported.keys()]);
  const amountOf = (unitsOf: (line: PricedLine) => number): string =>
    sum(
      groups.map(
        (group) =>
          chargeOfGroup(groups, group, (each) => each.reduce((units, line) => units + unitsOf(line), 0))
            ?.amount ?? "0",
      ),
    );
  return sum([
    amountOf(({ parts }) => parts.units),
    times(
      amountOf((line) => line.parts.units - (unreported.get(line) ?? 0)),
      -1,
    ),
  ]);
}
