import { formatMoney, fromScaled, roundAmount, sum, toScaled } from "../../../lib/rules/billing/money";
import { cycleUnitsSpent } from "../../../lib/rules/ledger/days";
import { type AddOns, countOf } from "../../../lib/rules/pricing/add-ons";
import { monthlyAllowance } from "../../../lib/rules/pricing/allowance";
import { owesHigherFee } from "../../../lib/rules/pricing/corrections";
import { feeFor, isYearly } from "../../../lib/rules/pricing/fees";
import type { PlanTerms } from "../../../lib/rules/pricing/fields";
import { yearlyTermAt } from "../../../lib/rules/pricing/term";
import { periodAt, type Timeline } from "../../../lib/rules/pricing/timeline";
import { getOwnProperty } from "../../../lib/shared/own-value";
import { type Text, withAdvice } from "../../../lib/shared/warning";
import { describeAmount, describeField, withAmounts } from "../../../lib/rules/dashboard/edit-text";
import type { Doc } from "../../_generated/dataModel";
import { readUnits } from "../catalog/features";
import { type LocalPlan, requireAddOn } from "../catalog/plans";
import { rolledOverUnitsOf } from "../gate/rollover";
import type { GateState } from "../gate/state";
import { currentAddOns } from "../pricing/addOns";
import { feesOf } from "../pricing/fees";
import { priceTimeline } from "../pricing/history";
import type { AccountReader } from "../pricing/reader";
import { termsAt } from "../pricing/terms";

/** Warnings about a customer's add-ons. */

type Warning<Code> = Text & { code: Code };

/** Names the customer's own limits and flags that take the place of what these add-ons give. */
export function overriddenAddOnWarnings(
  own: Pick<PlanTerms, "flags"> & Partial<Pick<PlanTerms, "limits">>,
  addOns: readonly LocalPlan[],
): Warning<"add_on_overridden">[] {
  return addOns.flatMap(({ name, limits, included, flags }) => {
    const labels = [
      ...Object.entries(own.limits ?? {})
        .filter(
          ([feature, limit]) =>
            Object.hasOwn(limits, feature) || (limit === 0 && getOwnProperty(included, feature)),
        )
        .map(([feature]) => describeField({ field: "limits", key: feature })),
      ...Object.keys(own.flags ?? {})
        .filter((flag) => getOwnProperty(flags, flag))
        .map((flag) => describeField({ field: "flags", key: flag })),
    ];
    const message = `The customer has its own ${labels.join(", ")}, which the add-on ${name} does not change. The fee is still owed, so remove or raise that setting`;
    return labels.length === 0 ? [] : { code: "add_on_overridden" as const, message };
  });
}

/** Returns what a subscriber's correction to these counts, which Stripe credits from `fromMs`, leaves uncorrected. */
export async function addOnCorrectionWarnings(
  state: GateState,
  counts: AddOns,
  fromMs: number,
): Promise<Warning<"fee_still_owed" | "used_units_kept">[]> {
  const warnings: Warning<"fee_still_owed" | "used_units_kept">[] = [];
  const held = await currentAddOns(state);
  for (const { planKey, seats, terms } of held) {
    const key = planKey ?? "";
    if (countOf(counts, key) >= seats) continue;
    const name = `the add-on ${(await requireAddOn(state.ctx, key)).name}`;
    const earlier = periodAt(await priceTimeline(state, state.cycleAt(fromMs - 1), key), fromMs - 1);
    if (earlier.planKey && earlier.subscribedMeters && earlier.seats > countOf(counts, key)) {
      const message = `This credits ${name} only from the last renewal. The period before it also had a count of ${earlier.seats}, so credit that with an adjustment if it was a mistake`;
      warnings.push({ code: "fee_still_owed", message });
    }
    for (const feature of Object.keys(terms?.includedPerSeat ?? {})) {
      const { includedUnits, addOnUnits } = await termsAt(state, feature);
      const keptUnits = held.reduce(
        (units, each) =>
          units + (monthlyAllowance({ ...each, seats: countOf(counts, each.planKey ?? "") }, feature) ?? 0),
        (includedUnits ?? 0) - addOnUnits + (await rolledOverUnitsOf(state, feature, state.cycle)),
      );
      const units = cycleUnitsSpent(await state.budget(feature)) - keptUnits;
      if (units <= 0) continue;
      const text = withAmounts(
        await readUnits(state.ctx),
        (unitOf) =>
          `The customer has used at least ${describeAmount(units, unitOf(feature))} that only the higher count of ${name} included. They stay free, so charge for them with an adjustment if you want to`,
      );
      warnings.push({ code: "used_units_kept", ...text });
    }
  }
  return warnings;
}

/** Names each add-on whose count has fallen since `before`, and whose higher fee is still billed. */
export async function addOnFeeWarnings(
  before: Doc<"accounts">,
  reader: AccountReader,
  { correctFee }: { readonly correctFee?: boolean },
): Promise<Warning<"fee_still_owed">[]> {
  const texts: Text[] = [];
  for (const [key, count] of Object.entries(before.addOns ?? {})) {
    if (countOf(reader.account.addOns, key) >= count) continue;
    const name = `the add-on ${(await requireAddOn(reader.ctx, key)).name}`;
    const timeline = await priceTimeline(reader, reader.cycle, key);
    const unused = correctFee ? unusedYearlyFee(reader, timeline) : null;
    if (unused !== null)
      texts.push({
        message: `An earlier statement has the fee for the higher count of ${name}, and a correction does not change it. Credit the unused ${unused} with an adjustment`,
      });
    if (!owesHigherFee(timeline)) continue;
    const lines = (await feesOf(reader, reader.cycle)).filter(({ plan }) => plan === key);
    if (lines[0] === undefined) continue;
    const total = formatMoney(sum(lines.map(({ amount }) => amount)), lines[0].currency);
    const owed = `The customer still owes the fee for the higher count of ${name}, which costs ${total} in the open cycle`;
    texts.push(
      lines[0].per === "year" && correctFee
        ? {
            message: `${owed}. Only its last rise was corrected, so credit an earlier one with an adjustment`,
          }
        : withAdvice(
            owed,
            'If that count was a mistake in the previous change, send this change with "correct": true instead. If you have already saved it, credit the fee with an adjustment',
          ),
    );
  }
  return texts.map((text) => ({ code: "fee_still_owed", ...text }));
}

/** Returns what an earlier statement charged for the rest of the term above the current count, as text. */
function unusedYearlyFee({ account, nowMs }: AccountReader, timeline: Timeline): string | null {
  const [first] = timeline;
  const { startMs, endMs } = yearlyTermAt(account, nowMs);
  const currency = first.terms?.currency;
  const excess = toScaled(feeFor(first)) - toScaled(feeFor(periodAt(timeline)));
  if (
    !currency ||
    !isYearly(first.terms) ||
    first.subscribedMeters ||
    startMs >= first.fromMs ||
    excess <= 0n
  )
    return null;
  return formatMoney(roundAmount(fromScaled(excess), currency, endMs - nowMs, endMs - startMs), currency);
}
