import { literals } from "convex-helpers/validators";
import { type Infer, v } from "convex/values";
import { formatAmount } from "../../shared/unit-text.ts";
import { isBilled } from "../pricing/coverage.ts";
import { type Difference, differences } from "../pricing/edit.ts";
import { lossesOf } from "../pricing/edit-time.ts";
import { raisesFee } from "../pricing/effects.ts";
import { isYearly } from "../pricing/fees.ts";
import { FIELDS, type PlanTerms } from "../pricing/fields.ts";
import { isOfUnits } from "../pricing/kept-terms.ts";
import {
  describeChange,
  describeChanges,
  describeKept,
  describeShownField,
  visibleChanges,
} from "./edit-text.ts";
import type { UnitName } from "./price-sentence.ts";

/* Says who gets what from a save, and when. The API, `holdfast push` and the dashboard all show these sentences. */

export const effectValidator = v.object({
  code: literals("changes", "new_customers", "customers", "takes_away", "subscribers_keep", "note", "advice"),
  message: v.string(),
  /** The existing customers that the sentence is about. */
  customers: v.optional(v.number()),
  /** Set if it takes something away at once, or changes what an open cycle costs or includes. */
  needsConfirmation: v.optional(v.literal(true)),
});
export type Effect = Infer<typeof effectValidator>;

export const needsConfirmation = (effects: readonly Pick<Effect, "needsConfirmation">[] = []): boolean =>
  effects.some((effect) => effect.needsConfirmation);

/** The terms of a customer now, and from its next cycle or yearly renewal. */
export interface HeldTerms {
  readonly now: PlanTerms;
  readonly later: PlanTerms;
}

/** Customers for which a save means the same. */
export interface Group {
  readonly count: number;
  readonly before: HeldTerms;
  readonly after: HeldTerms;
  /** Set for Stripe subscribers: their version, and what their subscription charges. */
  readonly paid?: Pick<PlanTerms, "currency" | "fee" | "prices"> & { readonly version: number };
}

export interface AnsweredEdit {
  readonly key: string;
  readonly isAddOn: boolean;
  readonly before: PlanTerms;
  readonly after: PlanTerms;
  readonly isCorrection: boolean;
  /** The terms before the previous edit, if that applied at once and is recent. */
  readonly previous: PlanTerms | undefined;
  /** The features whose usage so far stays free under their new price. */
  readonly freeBefore: readonly string[];
  readonly groups: readonly Group[];
  /** False if the plan has more customers than the groups count. */
  readonly isExact: boolean;
  readonly quantities: readonly string[];
  readonly unitOf: UnitName;
}

/** What a save means for one group. Each list has the changes from the terms that the group has. */
interface Outcome extends Group {
  readonly now: Difference[];
  readonly later: Difference[];
  readonly lost: Difference[];
  /** From the listed terms to those that subscribers keep. Empty if the save changes only controls. */
  readonly kept: Difference[];
  readonly getsAll: boolean;
}

const isPrice = ({ field }: Difference): boolean => FIELDS[field].role === "price";
const listOf = (parts: readonly string[]): string => new Intl.ListFormat("en-US").format(parts);

export function answerEdit(edit: AnsweredEdit): Effect[] {
  const { before, after, unitOf } = edit;
  const changes = visibleChanges(before, after, unitOf);
  const outcomes = edit.groups.map((group) => outcomeOf(edit, changes, group));
  if (changes.length === 0 && outcomes.every(({ now, later }) => now.length + later.length === 0)) return [];
  const listed = describeChanges(before, after, unitOf);
  const opening: Effect[] = [
    { code: "changes", message: listed },
    { code: "new_customers", message: "New customers get this now." },
  ];
  return [
    ...(listed ? opening : []),
    ...[false, true].flatMap((isSubscriber) =>
      timingEffects(
        edit,
        outcomes.filter(({ paid }) => (paid !== undefined) === isSubscriber),
      ),
    ),
    ...lossEffects(edit, outcomes),
    ...keptEffects(edit, outcomes),
    ...notes(edit, outcomes),
  ];
}

function outcomeOf(edit: AnsweredEdit, changes: readonly Difference[], group: Group): Outcome {
  const { before, after, paid } = group;
  const paths = new Set([...changes, ...differences(before.later, after.later)].map(({ path }) => path));
  const reaches = (change: Difference): boolean => paid === undefined || !isPrice(change);
  // A fee never falls within a cycle, unless it was a mistake.
  const isOwed = ({ field }: Difference): boolean =>
    field === "fee" && !edit.isCorrection && raisesFee({ before: after.now, after: before.now });
  const applied = visibleChanges(before.now, after.now, edit.unitOf).filter(reaches);
  const waiting = differences(after.now, after.later).filter((each) => reaches(each) && paths.has(each.path));
  const isOfTerms = (change: Difference): boolean => isPrice(change) || isOfUnits(change, edit.after);
  const own = { ...after.later, ...paid };
  const kept =
    paid && changes.some(isOfTerms) ? visibleChanges(edit.after, own, edit.unitOf).filter(isOfTerms) : [];
  const isMissed = ({ path }: Difference): boolean => changes.some((each) => each.path === path);
  return {
    ...group,
    now: applied.filter((each) => !isOwed(each)),
    later: [...applied.filter(isOwed), ...waiting],
    lost: lossesOf(before.now, after.now, edit.quantities).filter(reaches),
    kept: kept.filter(({ field, key }) => field === "fee" || key !== ""),
    getsAll: !kept.some(isMissed),
  };
}

/** Adds up the customers for which `textOf` says the same, in the order of their numbers. */
function tally(
  outcomes: readonly Outcome[],
  textOf: (outcome: Outcome) => string | undefined,
): { text: string; count: number; outcome: Outcome }[] {
  const byText = new Map<string, { text: string; count: number; outcome: Outcome }>();
  for (const outcome of outcomes) {
    const text = textOf(outcome);
    if (text !== undefined)
      byText.set(text, { text, outcome, count: outcome.count + (byText.get(text)?.count ?? 0) });
  }
  return [...byText.values()].toSorted((a, b) => b.count - a.count);
}

/** Starts a sentence, as in "At least 2,000 subscribers keep" or "1 subscriber keeps". */
function subject({ isExact }: AnsweredEdit, count: number, noun: string, verb: string): string {
  return `${isExact ? "" : "At least "}${formatAmount(count, noun)} ${verb}${count === 1 ? "s" : ""}`;
}

function timingEffects(edit: AnsweredEdit, outcomes: readonly Outcome[]): Effect[] {
  const named = (changes: readonly Difference[]): string =>
    `the new ${listOf(changes.map((each) => describeShownField(each, edit.unitOf)))}`;
  const reprices = ({ field, key, after }: Difference): boolean =>
    field === "prices" && after !== undefined && !edit.freeBefore.includes(key);
  const textOf = ({ now, later, getsAll, after }: Outcome): string | undefined => {
    const then = `at their next ${isYearly(after.now) ? "yearly renewal" : "cycle"}`;
    const atOnce = `now${now.some(reprices) ? ", also for their usage so far" : ""}`;
    if (now.length === 0) return later.length === 0 ? undefined : `${getsAll ? "it" : named(later)} ${then}`;
    if (later.length === 0) return `${getsAll ? "it" : named(now)} ${atOnce}`;
    return `${named(now)} ${atOnce}, and ${getsAll ? "the rest" : named(later)} ${then}`;
  };
  return tally(outcomes, textOf).map(({ text, count, outcome: { paid, now } }) => {
    const who = subject(edit, count, paid ? "subscribers" : "customers", paid ? "get" : "on statements get");
    const changesCycle = now.some(({ field }) => field !== "limits" && FIELDS[field].role !== "control");
    return {
      code: "customers",
      message: `${who} ${count === 1 ? text.replaceAll("their", "its") : text}.`,
      customers: count,
      ...(changesCycle && { needsConfirmation: true }),
    };
  });
}

function lossEffects(edit: AnsweredEdit, outcomes: readonly Outcome[]): Effect[] {
  const textOf = ({ lost, before, after }: Outcome): string | undefined => {
    const parts = lost.map((change) => {
      const [was, is] = describeChange(change, { before: before.now, after: after.now }, edit.unitOf);
      return `${describeShownField(change, edit.unitOf)} from ${was} to ${is}`;
    });
    return parts.length === 0 ? undefined : listOf(parts);
  };
  return tally(outcomes, textOf).map(({ text, count }) => lossEffect(count, edit.isExact, text));
}

/** `change` is a phrase such as "limit of tokens from 100 to 50". */
export function lossEffect(count: number, isExact: boolean, change: string): Effect {
  const who = `${isExact ? "" : "at least "}${formatAmount(count, "customers")}`;
  const message = `This is worse for ${who} at once: ${change}.`;
  return { code: "takes_away", message, customers: count, needsConfirmation: true };
}

function keptEffects(edit: AnsweredEdit, outcomes: readonly Outcome[]): Effect[] {
  const { key, isAddOn, after: listed, unitOf } = edit;
  const lacksItem = ({ field, key: feature, after }: Difference): boolean =>
    field === "prices" && after === undefined && isBilled(listed, feature);
  const keptBy = ({ kept, paid, after }: Outcome): string | undefined => {
    const terms = { ...after.later, ...paid };
    const parts = kept.flatMap((change) => describeKept(change, terms, unitOf) ?? []);
    return parts.length === 0 ? undefined : listOf(parts);
  };
  const keeping = tally(outcomes, keptBy);
  const clauses = keeping.map(({ text, count }, index) =>
    index === 0
      ? `${subject(edit, count, "subscribers", "keep")} ${text}`
      : `${count.toLocaleString("en-US")} keep${count === 1 ? "s" : ""} ${text}`,
  );
  const message = `${[clauses.slice(0, -1).join(", "), clauses.at(-1)].filter(Boolean).join(", and ")}.`;
  const customers = keeping.reduce((sum, { count }) => sum + count, 0);
  const unbilled = tally(outcomes, ({ kept }) => {
    const names = kept.filter(lacksItem).map((change) => describeShownField(change, unitOf));
    return names.length === 0 ? undefined : listOf(names);
  }).map(({ text, count }): Effect => {
    const who = subject(edit, count, "subscribers", "lack");
    const stop = "Until a move adds it, usage stops at the units that the fee bought";
    return { code: "subscribers_keep", message: `${who} the ${text}. ${stop}.`, customers: count };
  });
  if (customers + unbilled.length === 0) return [];

  const command = `holdfast stripe-sync --move-subscribers --plan ${key}`;
  const versions = new Map(
    keeping.map(({ outcome: { paid, after } }) => [paid?.version, { ...after.later, ...paid }]),
  );
  const choices = [...versions].map(
    ([version, terms]) =>
      `--version ${version} for ${describeKept({ field: "fee", key: "" }, terms, unitOf)}`,
  );
  const advice = isAddOn
    ? ["To move one, replace the price of its item in Stripe."]
    : [
        `To move them: ${command}`,
        ...(choices.length > 1 ? [`To move one version, add ${choices.join(", or ")}.`] : []),
      ];
  return [
    ...(customers > 0 ? [{ code: "subscribers_keep" as const, message, customers }] : []),
    ...unbilled,
    ...advice.map((text) => ({ code: "advice" as const, message: text })),
  ];
}

function notes(edit: AnsweredEdit, outcomes: readonly Outcome[]): Effect[] {
  const givesUnits = outcomes.some(
    ({ paid, before: was, after: is }) =>
      paid && lossesOf(is.later, was.later, edit.quantities).some((change) => isOfUnits(change, was.later)),
  );
  const waits = outcomes.some(({ later }) => later.length > 0);
  const gains = edit.previous ? lossesOf(edit.before, edit.previous, edit.quantities) : [];
  const undoesLatest = lossesOf(edit.before, edit.after, edit.quantities).some((loss) =>
    gains.some(({ path }) => path === loss.path),
  );
  const all: (Effect | false)[] = [
    givesUnits && {
      code: "note",
      message:
        "Subscribers keep these units if you raise the fee later. To sell them for more, raise it in this edit.",
    },
    waits &&
      undoesLatest && {
        code: "advice",
        message:
          'If the previous edit was a mistake, replace it: save this one with "correct": true and "effective": "now".',
      },
  ];
  return all.filter((each) => each !== false);
}
