// oxlint-disable import/no-named-as-default-member -- the ES module build of bowser has only a default export
import Bowser from "bowser";
import type { RequestFacts } from "./classify.ts";

export interface BreakdownRow {
  name: string;
  clicks: number;
}

/** Billable clicks by source, largest first. */
export type Breakdown = Record<BoundedList, BreakdownRow[]> & { countries?: BreakdownRow[] };
type BoundedList = "referrers" | "devices" | "browsers";

/**
 * The maximum number of names in each list of referrers, devices or browsers. Visitors control these names, so the
 * lists need a bound. A full list drops its less-clicked half to make space for new names.
 */
const NAMES_MAX = 100;
const NAME_CHARS_MAX = 100;
const UNKNOWN = "(unknown)";
const OTHER = "(other)";

export function breakdownOf(
  clicks: readonly Pick<RequestFacts, "agent" | "referrer" | "country">[],
): Breakdown {
  const countries = clicks.flatMap(({ country }) =>
    country === undefined ? [] : { name: country ?? UNKNOWN, clicks: 1 },
  );
  const breakdown: Breakdown = { referrers: [], devices: [], browsers: [], countries };
  // Parsing is the costly part, so each distinct header is parsed once.
  for (const share of summed(clicks.map(({ referrer }) => ({ name: referrer ?? "", clicks: 1 })))) {
    breakdown.referrers.push({ ...share, name: referrerName(share.name) });
  }
  for (const share of summed(clicks.map(({ agent }) => ({ name: agent ?? "", clicks: 1 })))) {
    const parser = share.name === "" ? null : Bowser.getParser(share.name, true);
    const browser = parser?.getBrowserName() ?? "";
    breakdown.devices.push({ ...share, name: parser?.getPlatformType() || UNKNOWN });
    // For an unknown browser the parser returns a piece of the header.
    breakdown.browsers.push({
      ...share,
      name: Object.values(Bowser.BROWSER_MAP).includes(browser) ? browser : UNKNOWN,
    });
  }
  return mergeBreakdowns([breakdown]);
}

export function mergeBreakdowns(parts: readonly Breakdown[]): Breakdown {
  const merged = (list: BoundedList): BreakdownRow[] => {
    const shares = summed(parts.flatMap((part) => part[list]));
    if (shares.length <= NAMES_MAX) return shares;
    return summed(shares.map((share, rank) => (rank < NAMES_MAX / 2 ? share : { ...share, name: OTHER })));
  };
  const countries = summed(parts.flatMap((part) => part.countries ?? []));
  const lists = { referrers: merged("referrers"), devices: merged("devices"), browsers: merged("browsers") };
  return countries.length === 0 ? lists : { ...lists, countries };
}

/** Lists the countries of `totalClicks` clicks. Those from before countries were recorded count as unknown. */
export function countriesOf({ countries = [] }: Breakdown, totalClicks: number): BreakdownRow[] {
  const clicks = countries.reduce((rest, country) => rest - country.clicks, totalClicks);
  return countries.length > 0 && clicks > 0 ? summed([...countries, { name: UNKNOWN, clicks }]) : countries;
}

function summed(shares: readonly BreakdownRow[]): BreakdownRow[] {
  const sums = new Map<string, number>();
  for (const { name, clicks } of shares) sums.set(name, (sums.get(name) ?? 0) + clicks);
  return Array.from(sums, ([name, clicks]) => ({ name, clicks })).toSorted(
    (a, b) => b.clicks - a.clicks || (a.name < b.name ? -1 : 1),
  );
}

/** Browsers send the host in ASCII, so a look-alike host appears in its xn-- form. */
function referrerName(referrer: string): string {
  if (referrer === "") return "(direct)";
  const host = /^[a-z][\w+.-]*:\/\/(?:www\.)?([\w.-]+)(?::\d+)?(?:[/?#]|$)/i.exec(referrer)?.[1];
  return host === undefined || host.length > NAME_CHARS_MAX ? UNKNOWN : host.toLowerCase();
}
