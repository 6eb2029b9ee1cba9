import { isDeepStrictEqual } from "node:util";
import type { CapSetting, CustomerRequest, PlanRequest } from "./operations.ts";

/** One version of a plan. */
export interface Plan extends PlanRequest {
  /** Features that have had a price above 0. */
  readonly charged: ReadonlySet<string>;
  /** Features that got their first such price, with this version or an earlier one, while the plan had or got included units. */
  readonly freeSoFar: readonly string[];
}

export function nextVersion(before: Plan | undefined, request: PlanRequest): Plan {
  const priced = Object.keys(request.prices ?? {}).filter((feature) => Number(request.prices![feature]) > 0);
  const freeSoFar = priced.filter(
    (feature) =>
      !before?.charged.has(feature) && (before?.included?.[feature] || request.included?.[feature]),
  );
  return {
    ...request,
    charged: new Set([...(before?.charged ?? []), ...priced]),
    freeSoFar: [...(before?.freeSoFar ?? []), ...freeSoFar],
  };
}

/** A customer's plan and own settings from `fromMs` on. */
export interface Terms {
  readonly fromMs: number;
  readonly plan: Plan | null;
  readonly own: CustomerRequest;
}

/** Where usage is billed. */
export interface Line {
  readonly feature: string;
  readonly cycle: string;
  readonly terms: Terms;
  readonly stripeCustomerId: string | null;
  readonly isCarried?: boolean;
}

/** Usage at the price "0" is not part of the customer's Stripe link. Usage with no price is. */
export function linkOf({ terms, feature, stripeCustomerId }: Line): string | null {
  return centsOf(terms, feature) === 0 ? null : stripeCustomerId;
}

export function limitOf({ plan, own }: Terms, feature: string): number {
  const limit = { ...plan?.limits, ...own.limits }[feature];
  return limit === null ? Infinity : (limit ?? 0);
}

export function includedOf({ plan, own }: Terms, feature: string): number | undefined {
  return { ...plan?.included, ...own.included }[feature];
}

export function capsOf({ plan, own }: Terms, feature: string): CapSetting[] {
  const caps = [...(plan?.caps ?? []), ...(own.caps ?? [])].filter((cap) => cap.feature === feature);
  return [...new Map(caps.map((cap) => [cap.key, cap])).values()];
}

export function centsOf({ plan }: Terms, feature: string): number | undefined {
  const price = plan?.prices?.[feature];
  return price === undefined ? undefined : Math.round(Number(price) * 100);
}

/** Cycles are named after the month in which they start. */
export function cycleOf(anchor: string, atMs: number): string {
  const offsetMs = Date.parse(anchor) - Date.parse(anchor.slice(0, 7));
  return new Date(atMs - offsetMs).toISOString().slice(0, 7);
}

/** Every version of one customer's terms. */
export class Timeline {
  private readonly versions: Terms[] = [{ fromMs: -Infinity, plan: null, own: {} }];

  get current(): Terms {
    return this.versions.at(-1)!;
  }

  /** A clock that was set back does not put a change before an earlier one. */
  add(atMs: number, change: Partial<Terms>): void {
    this.versions.push({ ...this.current, ...change, fromMs: Math.max(atMs, this.current.fromMs) });
  }

  at(atMs: number): Terms {
    return this.versions.findLast(({ fromMs }) => fromMs <= atMs)!;
  }

  /** These terms and all later ones. */
  since(terms: Terms): Terms[] {
    return this.versions.slice(this.versions.indexOf(terms));
  }

  cycleAt(atMs: number): string {
    return cycleOf(this.current.own.cycleAnchor!, atMs);
  }

  lineOf(terms: Terms, feature: string, atMs: number): Line {
    return {
      feature,
      cycle: this.cycleAt(atMs),
      terms,
      stripeCustomerId: terms.own.stripeCustomerId ?? null,
    };
  }

  /**
   * A line's price, after the edits that its plan had while the customer was on it and the cycle and link lasted. `cents`
   * is null without a price. Such usage is still free under no plan, or under one without any prices.
   */
  priceOf(line: Line): { cents: number | null; isFree: boolean } {
    const { terms, feature, cycle } = line;
    const link = linkOf(line);
    // Carried usage keeps its price, and so does usage that the price "0" kept out of a link.
    const versions = line.isCarried || link !== line.stripeCustomerId ? [] : this.since(terms);
    let cents = centsOf(terms, feature);
    let { plan } = terms;
    const { freeSoFar: freeAtUsage = [] } = plan ?? {};
    for (const [index, after] of versions.slice(1).entries()) {
      const before = versions[index]!;
      const isUnlinked =
        link !== null && before.own.stripeCustomerId === link && after.own.stripeCustomerId !== link;
      if (isUnlinked || this.cycleAt(after.fromMs) > cycle) break;
      if ([before, after].some((each) => each.plan?.key !== plan?.key)) continue;
      if (isDeepStrictEqual(before.plan?.prices ?? {}, after.plan?.prices ?? {})) continue;
      plan = after.plan;
      const edited = centsOf(after, feature);
      if (edited === undefined || edited === centsOf(before, feature)) continue;
      if (plan?.freeSoFar.includes(feature) && !freeAtUsage.includes(feature))
        return { cents: 0, isFree: true };
      cents = edited;
    }
    const hasPrices = Object.keys(plan?.prices ?? {}).length > 0;
    return { cents: cents ?? null, isFree: cents === undefined ? !hasPrices : cents === 0 };
  }
}
