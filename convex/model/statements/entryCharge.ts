import { type Infer, v } from "convex/values";
import { sum, multiplyPrice } from "../../../lib/rules/billing/money";
import { isZeroPrice, flatUnitPriceOf } from "../../../lib/rules/billing/prices";
import { sumParts, usageOf } from "../../../lib/rules/ledger/parts";
import { must } from "../../../lib/shared/assert";
import type { Doc } from "../../_generated/dataModel";
import { correctionsOf, findLastEntryMove } from "../ledger/entries";
import { lineOfEntry } from "../ledger/lines";
import { isMeterAtProvider } from "../providers/meters";
import { priceOfLine } from "../pricing/prices";
import type { AccountReader } from "../pricing/reader";

/** What one job or event adds to its statement. */

export const chargeValidator = v.union(
  v.object({ kind: v.literal("amount"), amount: v.string(), currency: v.string() }),
  v.object({
    /** `tiered` means that the call has no amount of its own, because its price depends on the cycle's other usage. */
    kind: v.union(
      v.literal("pending"),
      v.literal("none"),
      v.literal("included"),
      v.literal("prepaid"),
      v.literal("refunded"),
      v.literal("tiered"),
      v.literal("unpriced"),
    ),
  }),
);
type Charge = Infer<typeof chargeValidator>;

export const isRefundable = (entry: Doc<"entries">): boolean =>
  (entry.origin.kind === "job" || entry.origin.kind === "event") &&
  entry.budgetCycle !== null &&
  usageOf(entry) > 0;

/** Returns the amount that the entries' billable units add to the statement, or the reason that they add nothing. */
export async function chargeOf(reader: AccountReader, all: readonly Doc<"entries">[]): Promise<Charge> {
  const { ctx } = reader;
  const entries: Doc<"entries">[] = [];
  for (const entry of all) {
    const isRefunded = (await correctionsOf(ctx, entry._id)).some(
      ({ origin }) => origin.kind === "take_back",
    );
    if (!isRefunded) entries.push(entry);
  }
  if (entries.length === 0 && all.length > 0) return { kind: "refunded" };
  const { units, includedUnits, prepaidUnits } = sumParts(entries);
  if (units === 0) return { kind: prepaidUnits > 0 ? "prepaid" : includedUnits > 0 ? "included" : "none" };
  const charges: Charge[] = [];
  for (const entry of entries) if (entry.units > 0) charges.push(await chargeOfEntry(reader, entry));
  return charges.reduce(addCharges);
}

function addCharges(one: Charge, other: Charge): Charge {
  if (one.kind === "none" || other.kind === "none") return one.kind === "none" ? other : one;
  if (one.kind !== "amount" || other.kind !== "amount") return one.kind === "amount" ? other : one;
  return one.currency === other.currency
    ? { ...one, amount: sum([one.amount, other.amount]) }
    : { kind: "unpriced" };
}

async function chargeOfEntry(reader: AccountReader, recorded: Doc<"entries">): Promise<Charge> {
  const { ctx } = reader;
  const entry = (await findLastEntryMove(ctx, recorded._id)) ?? recorded;
  const meter = must(await ctx.db.get(entry.meterId), `the meter of entry ${entry._id} is missing`);
  const { price, isFree } = await priceOfLine(reader, meter, await lineOfEntry(ctx, meter, entry));
  // Usage that was recorded under no billing agreement is never invoiced.
  if (meter.agreementId === null || isFree || (price !== null && isZeroPrice(price.rule)))
    return { kind: "none" };
  if (price === null)
    return { kind: (await isMeterAtProvider(ctx, meter, reader.account)) ? "unpriced" : "none" };
  const unitPrice = flatUnitPriceOf(price);
  if (unitPrice === null) return { kind: "tiered" };
  return { kind: "amount", amount: multiplyPrice(unitPrice, entry.units), currency: price.currency };
}
