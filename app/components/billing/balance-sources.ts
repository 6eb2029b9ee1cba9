import { unitsLeftOf } from "../../../lib/rules/dashboard/headline.ts";
import { describeCapScope } from "../../../lib/rules/gate/cap-text.ts";
import { type Display, formatFigure } from "../../../lib/shared/unit-text.ts";
import { formatInstant, isShowableTime } from "../ui/format.ts";
import type { FeatureUsage } from "./usage-totals.ts";

/** One bar of a balance. */
export interface Source {
  readonly kind: "today" | "included" | "limit" | "prepaid" | "cap";
  readonly name: string;
  readonly units: number;
  readonly usedUnits: number;
  readonly heldUnits: number;
  /** The part of an allowance's held units that running jobs have spent. */
  readonly spentUnits?: number;
  /** An allowance shows what is left. A restriction shows what is used, because the customer does not own the rest. */
  readonly isRestriction?: boolean;
  readonly isExhausted?: boolean;
  readonly notes: readonly (string | false)[];
}

type Usage = FeatureUsage & { readonly isPriced: boolean; readonly endsAtMs?: number | null };

const resets = (atMs: number, endsAtMs?: number | null): string =>
  `${atMs >= (endsAtMs ?? Infinity) ? "Ends" : "Resets"} ${formatInstant(atMs)}`;

/** Lists the allowances in the order in which they are spent, and then the limit and the usage caps. */
export function sourcesOf(given: Usage, display: Display | undefined, endsAtMs?: number | null): Source[] {
  const usage = { ...given, endsAtMs };
  const included = includedSources(usage, display);
  const limits = limitSources(usage, included);
  const prepaid = prepaidSources(usage);
  const isLimitLast = limits.some(({ isRestriction }) => isRestriction);
  return [
    ...included,
    ...(isLimitLast ? [...prepaid, ...limits] : [...limits, ...prepaid]),
    ...capSources(usage),
  ];
}

/** Divides what running jobs have spent among the allowances that they hold, in the order of the list. */
export function withSpentUnits(sources: readonly Source[], totalUnits: number): Source[] {
  let restUnits = totalUnits;
  return sources.map((source) => {
    if (source.isRestriction) return source;
    const spentUnits = Math.min(restUnits, source.heldUnits, unitsLeftOf(source));
    restUnits -= spentUnits;
    return { ...source, spentUnits };
  });
}

function includedSources(
  { cycle, included, heldUnits, endsAtMs }: Usage,
  display: Display | undefined,
): Source[] {
  const { today, units = 0, usedUnits = 0, rolledUnits = 0 } = included ?? {};
  const sources: Source[] = [];
  if (today)
    sources.push({
      ...today,
      kind: "today",
      name: "Included today",
      heldUnits,
      notes: [resets(today.resetsAtMs)],
    });
  if (units > 0)
    sources.push({
      kind: "included",
      name: "Included",
      units,
      usedUnits,
      // Jobs spend today's units first.
      heldUnits: Math.max(0, heldUnits - (today ? unitsLeftOf(today) : 0)),
      notes: [
        resets(cycle.endMs, endsAtMs),
        rolledUnits > 0 && `${formatFigure(rolledUnits, display, "left")} rolled over`,
      ],
    });
  return sources;
}

/** The limit, unless it only repeats the included units. */
function limitSources(usage: Usage, included: readonly Source[]): Source[] {
  const { cycle, usedUnits, heldUnits, isPriced } = usage;
  const units = usage.limit?.limitUnits ?? 0;
  const isRepeat =
    unitsLeftOf({ units, usedUnits }) === included.reduce((sum, part) => sum + unitsLeftOf(part), 0) &&
    (usage.included?.today !== undefined || units === usage.included?.units);
  if (units === 0 || isRepeat) return [];
  const isRestriction = isPriced || included.length > 0;
  const notes = [
    !usage.included?.units && resets(cycle.endMs, usage.endsAtMs),
    isRestriction && usage.prepaidUsedUnits + usage.grants.length > 0 && "Prepaid usage not counted",
  ];
  return [{ kind: "limit", name: "Limit", units, usedUnits, heldUnits, isRestriction, notes }];
}

/** Grants that expire together are one source, so that ten packs do not make ten bars. */
function prepaidSources({ grants }: Usage): Source[] {
  const expiryOf = ({ expiresAtMs }: Usage["grants"][number]): string =>
    expiresAtMs === null || !isShowableTime(expiresAtMs)
      ? "Does not expire"
      : `Expires ${formatInstant(expiresAtMs)}`;
  return [...new Set(grants.map(expiryOf))].map((expiry) => {
    const group = grants.filter((grant) => expiryOf(grant) === expiry);
    const sumOf = (field: "units" | "usedUnits" | "heldUnits"): number =>
      group.reduce((sum, grant) => sum + grant[field], 0);
    const amounts = { units: sumOf("units"), usedUnits: sumOf("usedUnits"), heldUnits: sumOf("heldUnits") };
    return { ...amounts, kind: "prepaid", name: "Prepaid", notes: [expiry] };
  });
}

/** The fullest windows come first, because a team can have more windows than the screen shows at first. */
function capSources({ caps }: Usage): Source[] {
  // The window for requests that name no member is noise while it is unused and members have their own.
  const isNoise = (cap: Usage["caps"][number]): boolean =>
    cap.usedUnits + cap.heldUnits === 0 && caps.some((other) => other.key === cap.key && other.usedUnits > 0);
  return caps
    .filter((cap) => !isNoise(cap))
    .toSorted((a, b) => unitsLeftOf(a) - unitsLeftOf(b))
    .map((cap) => ({
      ...cap,
      kind: "cap",
      name: `Usage cap ${describeCapScope(cap)}`,
      isRestriction: true,
      notes: [
        cap.resetsAtMs === null ? "Starts with the next use" : resets(cap.resetsAtMs),
        cap.counts === "plan" && "Prepaid usage not counted",
      ],
    }));
}
