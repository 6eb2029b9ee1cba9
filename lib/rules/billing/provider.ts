export type ProviderName = "fixed" | "kinde";
/** Stripe only counts usage, so it is the provider of an agreement and never of an account. */
export type MeterProviderName = ProviderName | "stripe";

interface ProviderTraits {
  /** Plans and meters live in another system. Reading back our own rows proves nothing. */
  readonly isExternal: boolean;
  /** The hourly drift check, which uses Kinde's API, covers these accounts. */
  readonly hasDriftCheck: boolean;
}

/** Code branches on these traits, never on the name. The I/O of each provider is in convex/model/providers. */
export const PROVIDERS: Readonly<Record<MeterProviderName, ProviderTraits>> = {
  fixed: { isExternal: false, hasDriftCheck: false },
  kinde: { isExternal: true, hasDriftCheck: true },
  stripe: { isExternal: true, hasDriftCheck: false },
};

/** For an account, whether an external provider sets its limits. For a meter, whether one counts it. */
export function isAtProvider({ provider }: { readonly provider: MeterProviderName }): boolean {
  return PROVIDERS[provider].isExternal;
}

/** The answer of a provider. Null means unlimited. */
export type LimitRead =
  | {
      readonly kind: "read";
      readonly limitUnits: number | null;
      /** The plan in force; null when the provider knows none. */
      readonly planKey: string | null;
      /** Since when the account has had a plan without a break, which is where its cycles start; null when not known. */
      readonly subscribedAtMs: number | null;
      /** The limits of all features, from a provider that returns them together. */
      readonly entitlements?: { featureKey: string; limitUnits: number | null; unitCents?: number }[];
    }
  | { readonly kind: "failed"; readonly reason: string };

/** The meter of an account's feature in one cycle. */
export interface MeterRef {
  readonly accountId: string;
  readonly feature: string;
  /** Kinde counts per agreement; null when the account has none. */
  readonly agreementId: string | null;
  /** The name of the cycle, for a provider that keeps cycles apart by it, its first instant and that of the next one. */
  readonly cycle: string;
  readonly cycleStartMs: number;
  readonly cycleEndMs: number;
  /** Whether a total was confirmed in this cycle. Before the first one the provider may still be in the cycle before. */
  readonly hasBegun: boolean;
}

/** There is nothing to send to or to compare with. Not a failure: it stays so until the account changes. */
export interface NoMeter {
  readonly kind: "no_meter";
  readonly reason: string;
}

export interface MeterFailure {
  readonly kind: "failed";
  readonly reason: string;
  /** How long the provider asked to be left alone; null when it did not say. */
  readonly retryAfterMs: number | null;
  /** Could the write have been applied all the same? Always "no" for a read. */
  readonly committed: "no" | "unknown";
  /** The provider understood the request and will not have it: what it is about has changed, or is wrong. */
  readonly isRefused: boolean;
}

/** `set` is the provider's confirmation, or its word that it has this write already. */
export type TotalWrite = { readonly kind: "set" } | NoMeter | MeterFailure;
export type TotalRead =
  | { readonly kind: "read"; readonly totalUnits: number }
  /** The provider answered, and what it answered does not tell the total. Asking again would not help. */
  | { readonly kind: "untold"; readonly reason: string }
  | NoMeter
  | MeterFailure;

/** Where limits come from and where totals go. A provider that cannot be reached answers `failed`, and throws nothing. */
export interface LimitProvider {
  /** Reads the limit that is in force now. */
  readLimit(accountId: string, feature: string): Promise<LimitRead>;
  /**
   * Sets the total of the meter, once: whether and when to try again is for the caller, who knows newer totals. A
   * write that could not start before `startBeforeMs` is not made, and fails with `committed: "no"`.
   */
  setTotal(meter: MeterRef, totalUnits: number, startBeforeMs: number): Promise<TotalWrite>;
  /** Reads the total of a meter whose cycle is under way. */
  readTotal(meter: MeterRef): Promise<TotalRead>;
  /** Reads the total with which a meter has closed. */
  readClosedTotal(meter: MeterRef): Promise<TotalRead>;
}

/** The meters of the fixed provider: rows of our own, kept apart from the ledger so that the two can be compared. */
export interface FixedTotals {
  read(meter: MeterRef): Promise<number | null>;
  write(meter: MeterRef, totalUnits: number): Promise<void>;
}

const NO_FIXED_METER: NoMeter = {
  kind: "no_meter",
  reason: "the fixed provider has no meter store configured",
};

/**
 * The built-in stand-in for a billing provider: the limit is what an operator set. An account for which none is set
 * cannot be read, which is also how an outage of this provider is made. With `totals` it has meters, and one that
 * was never written reads 0; without them it says that there are none, so that nothing counts as reported.
 */
export function fixedProvider(
  lookUp: (accountId: string, feature: string) => Promise<{ readonly limitUnits: number | null } | null>,
  totals?: FixedTotals,
): LimitProvider {
  const readTotal = async (meter: MeterRef): Promise<TotalRead> => {
    if (totals === undefined) return NO_FIXED_METER;
    return { kind: "read", totalUnits: (await totals.read(meter)) ?? 0 };
  };
  return {
    async readLimit(accountId, feature) {
      const row = await lookUp(accountId, feature);
      if (row === null) return { kind: "failed", reason: "no fixed limit is set for this account" };
      return { kind: "read", limitUnits: row.limitUnits, planKey: null, subscribedAtMs: null };
    },
    async setTotal(meter, totalUnits) {
      if (totals === undefined) return NO_FIXED_METER;
      await totals.write(meter, totalUnits);
      return { kind: "set" };
    },
    readTotal,
    readClosedTotal: readTotal,
  };
}

/** The agreements that a provider lists for an account. */
export interface AgreementsRead {
  readonly sentAtMs: number;
  readonly listed: { agreementId: string; planKey: string | null; untilMs: number | null }[];
  /** The instant that cycles are counted from, if the provider reports it. */
  readonly anchorMs: number | null;
}

/** The one agreement of an account whose limit an operator sets. It is in force from the beginning and for good. */
export function fixedAgreement(accountId: string): AgreementsRead["listed"][number] {
  return { agreementId: `fixed:${accountId}`, planKey: null, untilMs: null };
}

export function isFixedAgreement(agreementId: string | null): boolean {
  return agreementId?.startsWith("fixed:") ?? false;
}

/** The `reason` of a failed limit read when the customer has no plan. Stored, and compared by the gate. */
export const NO_PLAN = "the customer has no plan";
