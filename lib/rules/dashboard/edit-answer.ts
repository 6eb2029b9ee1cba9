import { literals } from "convex-helpers/validators";
import { type Infer, v } from "convex/values";
import { getOwnProperty } from "../../shared/own-value.ts";
import { formatAmount, formatNamedAmount, nameOfUnit } from "../../shared/unit-text.ts";
import { isFreePlan } from "../billing/prices.ts";
import { featuresOf, freeUnitsOf, hasPrice, isBilled, overageOf } from "../pricing/coverage.ts";
import { type Difference, differences } from "../pricing/edit.ts";
import { canBeControl, lossesOf } from "../pricing/edit-time.ts";
import { raisesFee } from "../pricing/effects.ts";
import { isYearly } from "../pricing/fees.ts";
import { decidesCoverage, FIELDS, type PlanTerms } from "../pricing/fields.ts";
import { isOfUnits, repricedFeatures } from "../pricing/kept-terms.ts";
import {
  describeChange,
  describeChanges,
  describeKept,
  describeShownField,
  describeValueIn,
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

export type PaidTerms = Pick<PlanTerms, "currency" | "fee" | "prices">;

/** Customers for which a save means the same. */
export interface Group {
  readonly count: number;
  readonly before: HeldTerms;
  readonly after: HeldTerms;
  /** Set for Stripe subscribers: their version, and what their subscription charges. */
  readonly paid?: PaidTerms & { readonly version: number };
  /** What the subscription will charge after a scheduled price move. */
  readonly move?: PaidTerms;
  readonly isTrial: boolean;
  /** The paths of the values that these customers have of their own, which no edit changes. Own limits are not read. */
  readonly ownPaths: readonly string[];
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
  /** Whether a pushed price list leaves a value out. */
  readonly isOmitted: (change: Difference) => boolean;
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
  /** Whether the group has the listed value of every change, from its next cycle at the latest. */
  readonly getsAll: boolean;
}

const isPrice = ({ field }: Difference): boolean => FIELDS[field].role === "price";
const isOfTerms = (change: Difference, listed: PlanTerms): boolean =>
  isPrice(change) || isOfUnits(change, listed);
const showsSame = (one: PlanTerms, other: PlanTerms, change: Difference, unitOf: UnitName): boolean =>
  describeValueIn(one, change, unitOf) === describeValueIn(other, change, unitOf);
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
    ...giftEffects(edit),
    ...liftEffects(edit),
    ...(changes.some((change) => isOfTerms(change, after)) ? subscriberEffects(edit, outcomes) : []),
    ...notes(edit, changes, outcomes),
  ];
}

function outcomeOf(edit: AnsweredEdit, changes: readonly Difference[], group: Group): Outcome {
  const { before, after, paid } = group;
  const paths = new Set([...changes, ...differences(before.later, after.later)].map(({ path }) => path));
  const isOwn = ({ path }: Difference): boolean => group.ownPaths.includes(path);
  const reaches = (change: Difference): boolean => !isOwn(change) && (paid === undefined || !isPrice(change));
  // A fee never falls within a cycle, unless it was a mistake.
  const isOwed = ({ field }: Difference): boolean =>
    field === "fee" && !edit.isCorrection && raisesFee({ before: after.now, after: before.now });
  const applied = visibleChanges(before.now, after.now, edit.unitOf).filter(reaches);
  const waiting = differences(after.now, after.later).filter((each) => reaches(each) && paths.has(each.path));
  // An equal value can mean less until the rest applies, such as no limit beside a price that waits.
  const hidden = changes.filter(
    (each) =>
      reaches(each) &&
      !waiting.some(({ path }) => path === each.path) &&
      !showsSame(after.now, after.later, each, edit.unitOf),
  );
  const isKept = (change: Difference): boolean => !isOwn(change) && isOfTerms(change, edit.after);
  const own = { ...after.later, ...paid };
  const kept =
    paid && changes.some(isKept) ? visibleChanges(edit.after, own, edit.unitOf).filter(isKept) : [];
  const isMissed = ({ path }: Difference): boolean => changes.some((each) => each.path === path);
  const lost = lossesOf(before.now, after.now, edit.quantities).filter(reaches);
  // Without its price, overage stops, although no ceiling has changed. A subscription keeps the price.
  const stopped = applied
    .filter(({ field, key }) => field === "prices" && !lost.some((each) => each.key === key))
    .filter(({ key }) => overageOf(before.now, key) === "billed" && overageOf(after.now, key) === "stopped")
    .map((change): Difference => ({ ...change, field: "maxOverage" }));
  return {
    ...group,
    now: applied.filter((each) => !isOwed(each)),
    later: [...applied.filter(isOwed), ...waiting, ...hidden],
    lost: [...lost, ...stopped],
    kept: kept.filter(({ field, key }) => field === "fee" || key !== ""),
    getsAll: !kept.some(isMissed) && !changes.some(isOwn),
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
  const { after: listed, unitOf } = edit;
  /** Only a listed value is called new. `all` stands for the changes if every value is listed. */
  const named = (changes: readonly Difference[], terms: PlanTerms, all?: string): string => {
    const isListed = (change: Difference): boolean => showsSame(terms, listed, change, unitOf);
    const names = changes.filter(isListed).map((each) => describeShownField(each, unitOf));
    const others = changes
      .filter((each) => !isListed(each))
      .map(
        (each) => `the ${describeShownField(each, unitOf)} set to ${describeValueIn(terms, each, unitOf)}`,
      );
    if (all !== undefined && others.length === 0) return all;
    return listOf([...(names.length > 0 ? [`the new ${listOf(names)}`] : []), ...others]);
  };
  const reprices = ({ field, key, after }: Difference): boolean =>
    field === "prices" && after !== undefined && !edit.freeBefore.includes(key);
  const textOf = ({ now, later, getsAll, after }: Outcome): string | undefined => {
    const then = `at their next ${isYearly(after.now) ? "yearly renewal" : "cycle"}`;
    const atOnce = `now${now.some(reprices) ? ", also for their usage so far" : ""}`;
    const [it, rest] = getsAll ? ["it", "the rest"] : [];
    if (now.length === 0) return later.length === 0 ? undefined : `${named(later, after.later, it)} ${then}`;
    if (later.length === 0) return `${named(now, after.now, it)} ${atOnce}`;
    return `${named(now, after.now)} ${atOnce}, and ${named(later, after.later, rest)} ${then}`;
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
export function lossEffect(
  count: number,
  isExact: boolean,
  change: string,
  when: string = "at once",
): Effect {
  const who = `${isExact ? "" : "at least "}${formatAmount(count, "customers")}`;
  const message = `This is worse for ${who} ${when}: ${change}.`;
  return { code: "takes_away", message, customers: count, needsConfirmation: true };
}

/** Names the units that become free because the edit removes what billed or stopped them. */
function giftEffects({ before, after, quantities, unitOf }: AnsweredEdit): Effect[] {
  const removed = differences(before, after).filter(
    (change) => change.after === undefined && change.field !== "limits" && decidesCoverage(change.field),
  );
  return [...new Set(removed.map(({ key }) => key))].flatMap((key) => {
    const [was, is] = [freeUnitsOf(before, key, 1), freeUnitsOf(after, key, 1)];
    if (is <= was || hasPrice(after, key) || quantities.includes(key) || overageOf(after, key) !== "free")
      return [];
    const amount = (units: number): string => formatNamedAmount(units, unitOf(key));
    const gift =
      is === Infinity
        ? `unlimited ${nameOfUnit(unitOf(key))} for free`
        : `${amount(is - was)} more for free, up to ${amount(is)} a cycle`;
    return {
      code: "note",
      message: `Without a price, this gives each customer ${gift}.`,
      needsConfirmation: true,
    };
  });
}

/** Names the limits and other controls that a price list lifts by leaving them out, which is easily an oversight. */
function liftEffects({ before, after, isOmitted, quantities, unitOf }: AnsweredEdit): Effect[] {
  // An edit lifts what the opposite edit would take away.
  const lifted = lossesOf(after, before, quantities).filter((each) => canBeControl(each) && isOmitted(each));
  if (lifted.length === 0) return [];
  const names = listOf(lifted.map((each) => describeShownField(each, unitOf)));
  return [
    {
      code: "note",
      message: `The price list omits the ${names}, so this lifts ${lifted.length === 1 ? "it" : "them"}.`,
      needsConfirmation: true,
    },
  ];
}

function subscriberEffects(edit: AnsweredEdit, outcomes: readonly Outcome[]): Effect[] {
  const { after: listed, unitOf } = edit;
  const unlisted = (move: PaidTerms): Difference[] =>
    visibleChanges(listed, { ...listed, ...move }, unitOf).filter(
      // A price of 0 needs no item.
      ({ field, key }) => field !== "prices" || isBilled(listed, key) || isBilled(move, key),
    );
  const moving = tally(outcomes, ({ move }) => {
    if (move === undefined) return undefined;
    const parts = [
      { field: "fee", key: "" } as const,
      ...unlisted(move).filter(({ field }) => field === "prices"),
    ];
    const terms = listOf(parts.flatMap((part) => describeKept(part, { ...listed, ...move }, unitOf) ?? []));
    return `${terms}.${unlisted(move).length > 0 ? " This edit does not change that move." : ""}`;
  }).map(({ text, count, outcome: { move = {} } }): Effect => {
    const who = `${edit.isExact ? "" : "At least "}${formatAmount(count, "subscribers")}`;
    const message = `${who} ${count === 1 ? "is" : "are"} scheduled to move to ${text}`;
    const isOutdated = unlisted(move).length > 0;
    return {
      code: "subscribers_keep",
      message,
      customers: count,
      ...(isOutdated && { needsConfirmation: true }),
    };
  });
  const left = outcomes.filter(({ move, kept }) => (move ? unlisted(move) : kept).length > 0);
  const effects = [...moving, ...keptEffects(edit, left)];
  const advice = effects.length > 0 ? moveAdvice(edit, left) : [];
  return [...effects, ...advice.map((message): Effect => ({ code: "advice", message }))];
}

function keptEffects(edit: AnsweredEdit, outcomes: readonly Outcome[]): Effect[] {
  const { after: listed, unitOf } = edit;
  const lacksItem = ({ field, key: feature, after }: Difference): boolean =>
    field === "prices" && after === undefined && isBilled(listed, feature);
  const keptBy = ({ kept, paid, move, after }: Outcome): string | undefined => {
    const terms = { ...after.later, ...paid };
    const parts = kept.flatMap((change) => describeKept(change, terms, unitOf) ?? []);
    return move || parts.length === 0 ? undefined : listOf(parts);
  };
  const keeping = tally(outcomes, keptBy);
  const clauses = keeping.map(({ text, count }, index) =>
    index === 0
      ? `${subject(edit, count, "subscribers", "keep")} ${text}`
      : `${count.toLocaleString("en-US")} keep${count === 1 ? "s" : ""} ${text}`,
  );
  const message = `${[clauses.slice(0, -1).join(", "), clauses.at(-1)].filter(Boolean).join(", and ")}.`;
  const customers = keeping.reduce((sum, { count }) => sum + count, 0);
  const unbilled = tally(outcomes, ({ kept, after: { later } }) => {
    const lacked = kept.filter(lacksItem);
    if (lacked.length === 0) return undefined;
    const staysFree = ({ key }: Difference): boolean =>
      getOwnProperty(later.keptFree, key) === null || freeUnitsOf(later, key, 1) === Infinity;
    const [free, stops] = ["that usage stays free", "usage stops at the units that the fee bought"];
    const result = lacked.every(staysFree)
      ? free
      : lacked.some(staysFree)
        ? "that usage is not billed"
        : stops;
    return `${listOf(lacked.map((change) => describeShownField(change, unitOf)))}. Until a move adds it, ${result}`;
  }).map(({ text, count }): Effect => {
    const who = subject(edit, count, "subscribers", "lack");
    return { code: "subscribers_keep", message: `${who} the ${text}.`, customers: count };
  });
  return [...(customers > 0 ? [{ code: "subscribers_keep" as const, message, customers }] : []), ...unbilled];
}

/** Says how to give the listed terms to the subscribers that would not get them. */
function moveAdvice(edit: AnsweredEdit, outcomes: readonly Outcome[]): string[] {
  const { key, isAddOn, after: listed, unitOf } = edit;
  if (outcomes.length === 0) return [];
  if (isAddOn) return ["To move one, replace the price of its item in Stripe."];
  const movable = outcomes.filter(({ paid }) => !isFreePlan(listed) && paid?.currency === listed.currency);
  const paying = movable.filter(({ isTrial }) => !isTrial);
  const trials = movable.reduce((sum, { isTrial, count }) => sum + (isTrial ? count : 0), 0);
  const versions = new Map(paying.map(({ paid }) => [paid?.version, { ...listed, ...paid }]));
  const choices = [...versions].map(([version, terms]) => {
    // Versions can share a fee, so name the prices that tell them apart.
    const others = [...versions.values()].filter(
      (other) => !raisesFee({ before: other, after: terms }) && !raisesFee({ before: terms, after: other }),
    );
    const repriced = new Set(others.flatMap((other) => repricedFeatures(terms, other)));
    const parts = [
      { field: "fee", key: "" } as const,
      ...[...repriced].map((feature) => ({ field: "prices", key: feature }) as const),
    ];
    return `--version ${version} for ${listOf(parts.flatMap((part) => describeKept(part, terms, unitOf) ?? []))}`;
  });
  const goal = paying.some(({ move }) => move) ? " to the listed prices instead" : "";
  return [
    paying.length > 0 && `To move them${goal}: holdfast stripe-sync --move-subscribers --plan ${key}`,
    choices.length > 1 && `To move one version, add ${choices.join(", or ")}.`,
    trials > 0 &&
      `${subject(edit, trials, "subscribers", "on a trial move")} only ${trials === 1 ? "by itself" : "one at a time"}: use the customer's page, or send "prices": "current".`,
    movable.length < outcomes.length &&
      "A move needs a fee or price in their currency. To end their payments, cancel their subscriptions.",
  ].filter((each) => each !== false);
}

function notes(edit: AnsweredEdit, changes: readonly Difference[], outcomes: readonly Outcome[]): Effect[] {
  const { before, after, previous, quantities } = edit;
  const gainsUnits = ({ paid, kept, before: { later: was }, after: { later: is } }: Outcome): boolean =>
    paid !== undefined &&
    !kept.some(({ field }) => field === "fee") &&
    featuresOf(is).some(
      (key) => getOwnProperty(was.limits, key) !== 0 && freeUnitsOf(is, key, 1) > freeUnitsOf(was, key, 1),
    );
  const waits = outcomes.some(({ later }) => later.length > 0);
  const gains = previous ? lossesOf(before, previous, quantities) : [];
  const undoesLatest = lossesOf(before, after, quantities).some((loss) =>
    gains.some(({ path }) => path === loss.path),
  );
  // At once, terms that are worse than those before the mistake would also apply to the usage so far.
  const now = previous && lossesOf(previous, after, quantities).length === 0 ? ' and "effective": "now"' : "";
  const all: (Effect | false)[] = [
    !changes.some(isPrice) &&
      outcomes.some(gainsUnits) && {
        code: "note",
        message:
          "Subscribers keep these units if you raise the fee later. To sell them for more, raise it in this edit.",
      },
    waits &&
      undoesLatest && {
        code: "advice",
        message: `If the previous edit was a mistake, replace it: save this one with "correct": true${now}.`,
      },
  ];
  return all.filter((each) => each !== false);
}
