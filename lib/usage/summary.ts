import { sumUnits } from "../gate/audit.ts";
import type { Metadata } from "./metadata.ts";

/** Groups of one dimension. Keeps a stored summary far below Convex's document size. */
export const GROUPS_MAX = 500;

export const GROUP_BY_PATTERN = /^(?:day|kind|metadata\.[A-Za-z0-9][\w.-]{0,63})$/;

export interface Group {
  key: string;
  units: number;
  count: number;
}

export interface Breakdown {
  readonly groups: Group[];
  /** Units of values that first appeared after `GROUPS_MAX` others. */
  readonly otherUnits: number;
}

export const EMPTY_BREAKDOWN: Breakdown = { groups: [], otherUnits: 0 };

/** An entry's value in each dimension it has. Events have no kind. */
export function labelsOf(
  atMs: number,
  kind: string | undefined,
  metadata: Metadata = {},
): Map<string, string> {
  const labels = new Map([["day", new Date(atMs).toISOString().slice(0, 10)]]);
  if (kind !== undefined) labels.set("kind", kind);
  for (const [key, value] of Object.entries(metadata)) labels.set(`metadata.${key}`, value);
  return labels;
}

/** Adds groups in order. A group that is listed is always exact: a value is never split with `otherUnits`. */
export function addGroups(
  before: Breakdown,
  added: readonly Group[],
  groupsMax: number = GROUPS_MAX,
): Breakdown {
  const groups = new Map(before.groups.map((group) => [group.key, group]));
  let { otherUnits } = before;
  for (const { key, units, count } of added) {
    const known = groups.get(key);
    if (known === undefined && groups.size >= groupsMax) otherUnits += units;
    else groups.set(key, { key, units: units + (known?.units ?? 0), count: count + (known?.count ?? 0) });
  }
  return { groups: [...groups.values()], otherUnits };
}

interface SummaryFields extends Breakdown {
  readonly feature: string;
  readonly cycle: { name: string; startMs: number; endMs: number };
  readonly totalUnits: number;
  readonly metadataKeys: string[];
}

export interface UsageSummary extends SummaryFields {
  readonly groupBy: string;
  readonly ungroupedUnits: number;
}

/** Adds up the pages of a summary. Days are sorted by date, other groups by units. */
export async function readSummary(
  groupBy: string,
  readPage: (after?: number) => Promise<SummaryFields & { next: number | null }>,
): Promise<UsageSummary> {
  let page = await readPage();
  let { totalUnits, metadataKeys } = page;
  let breakdown = addGroups({ groups: [], otherUnits: page.otherUnits }, page.groups);
  while (page.next !== null) {
    page = await readPage(page.next);
    totalUnits += page.totalUnits;
    metadataKeys = [...new Set([...metadataKeys, ...page.metadataKeys])];
    breakdown = addGroups(breakdown, page.groups);
  }
  const { otherUnits } = breakdown;
  const groups = breakdown.groups.toSorted(
    (a, b) => (groupBy === "day" ? 0 : b.units - a.units) || (a.key < b.key ? -1 : 1),
  );
  const ungroupedUnits = totalUnits - sumUnits(groups) - otherUnits;
  return {
    feature: page.feature,
    cycle: page.cycle,
    groupBy,
    totalUnits,
    groups,
    ungroupedUnits,
    otherUnits,
    metadataKeys: metadataKeys.toSorted(),
  };
}
