/**
 * The input of the billing model: the requested operations, in the order in which they took effect. The model
 * works out which balance pays for usage, unless a job spans a change.
 */

export interface CapSetting {
  readonly key: string;
  readonly feature: string;
  readonly units: number;
  readonly per: string;
  readonly by?: string;
  readonly counts?: "all" | "plan";
  readonly overrides?: readonly { readonly value: string; readonly units: number }[];
}

/** The settings that both plans and customers can have. */
export interface QuotaSettings {
  readonly limits?: Readonly<Record<string, number | null>>;
  readonly included?: Readonly<Record<string, number>> | null;
  readonly maxOverage?: Readonly<Record<string, number>>;
  readonly caps?: readonly CapSetting[] | null;
}

export type PriceSetting =
  | string
  | { readonly price: string; readonly perUnits: number }
  | { readonly tiers: readonly { upTo: number | null; price: string }[]; readonly mode?: "volume" };

/** A whole plan. Prices are whole cents of one currency. */
export interface PlanRequest extends QuotaSettings {
  readonly key: string;
  readonly isAddOn?: true;
  readonly prices?: Readonly<Record<string, PriceSetting>>;
  readonly fee: { readonly amount: string; readonly perSeat: boolean; readonly per?: "year" } | null;
  readonly includedPerSeat: Readonly<Record<string, number>>;
  readonly includedPerDay?: Readonly<Record<string, number>>;
  readonly prorateIncluded?: boolean;
  readonly rollover?: Readonly<Record<string, number>>;
  readonly correct?: boolean;
  readonly correctFee?: boolean;
  readonly effective?: "next_cycle";
  /** The request had no `effective`. The history then sets it to what the product chose. */
  readonly isDefaultTime?: boolean;
}

export type AddOnCounts = Readonly<Record<string, number>>;

/** A change to a customer. Omitted fields stay unchanged. */
export interface CustomerRequest extends QuotaSettings {
  readonly plan?: string | null;
  readonly stripeCustomerId?: string | null;
  readonly seats?: number;
  readonly addOns?: AddOnCounts;
  readonly nextPlan?: {
    readonly plan: string | null;
    readonly at: string;
    readonly seats?: number;
    readonly addOns?: AddOnCounts;
  } | null;
  /** Marks a request that corrects the previous one. The simulator repeats every field of the request that it replaces. */
  readonly correct?: boolean;
  readonly correctFee?: boolean;
  readonly restartCycle?: boolean;
  /** Sent only when the customer is created. */
  readonly cycleAnchor?: string;
}

export interface GrantRequest {
  readonly key: string;
  readonly feature: string;
  readonly units: number;
  readonly expiresAtMs: number | null;
}

export interface EventRequest {
  readonly feature: string;
  readonly units: number;
  readonly atMs?: number;
  readonly enforce: boolean;
  readonly metadata: { readonly member?: string };
  readonly isService: boolean;
}

/** Refunds identify usage by `entryId`, and reviews by `meterId`. The billing model only compares these IDs. */
export interface RecordedIds {
  readonly entryId: string;
  readonly meterId: string;
}

/** How a job's entry divides its usage. */
export interface RecordedSplit {
  readonly units: number;
  readonly includedUnits: number;
  readonly prepaidUnits: number;
  readonly keptFreeUnits: number;
  readonly keptIncludedUnits: number;
  readonly day?: { readonly dayMs: number; readonly dailyUnits: number };
}

/**
 * A job's admission or extension. Each part is reserved in the grant with its `grantKey`, or in the budget if that is
 * null.
 */
export interface Hold {
  readonly kind: "hold";
  /** The start of the job. */
  readonly atMs: number;
  readonly jobId: string;
  /** Set if the parts are taken from this job's hold. */
  readonly parentJobId?: string;
  readonly feature: string;
  readonly member?: string;
  readonly parts: readonly { readonly units: number; readonly grantKey: string | null }[];
}

export interface Settlement {
  readonly kind: "settle";
  readonly jobId: string;
  /**
   * For a parent, what it still held. The order in which a parent and its children end within one commit is not
   * recorded, so the model cannot compute this.
   */
  readonly partsLeft?: Hold["parts"];
  readonly feature: string;
  readonly member: string | undefined;
  readonly startedAtMs: number;
  readonly atMs: number;
  readonly reportedUnits: number;
  readonly recorded: RecordedIds | null;
  /** The model reads it only if the job spans a change. */
  readonly entry?: {
    readonly planKey: string | null;
    readonly priceRevision?: number;
    readonly split: RecordedSplit;
  };
}

export interface Decision {
  readonly kind: "decide";
  readonly atMs: number;
  readonly meterId: string;
  /** Null for a write-off. */
  readonly carriedToMeterId: string | null;
}

export interface PlanEdit {
  readonly kind: "plan";
  readonly atMs: number;
  readonly request: PlanRequest;
  /** The number by which entries refer to the plan's prices from now on. The model only compares it. */
  readonly priceRevision?: number;
}

/** The features for which a customer still has its own limit and included units, after a move may have ended some. */
export interface KeptSettings {
  readonly kind: "kept";
  readonly atMs: number;
  readonly features: Readonly<Record<"limits" | "included", readonly string[]>>;
}

export interface CustomerChange {
  readonly kind: "customer";
  readonly atMs: number;
  readonly request: CustomerRequest;
  /** Set if the request can move the customer. A correction ends and restores values at the time of its mistake. */
  readonly kept?: KeptSettings["features"];
}

/** An admitted invitation. `memberCount` includes it. */
export interface Invitation {
  readonly kind: "invitation";
  readonly atMs: number;
  readonly memberCount: number;
}

export type Operation =
  /** Records only that the clock has reached this time. */
  | { readonly kind: "time"; readonly atMs: number }
  | { readonly kind: "accept"; readonly atMs: number; readonly meterId: string }
  /** The reporter has looked at the meter, so its refunds have offset later usage at the price of that moment. */
  | { readonly kind: "report"; readonly meterId: string }
  | PlanEdit
  | KeptSettings
  | Invitation
  | CustomerChange
  | { readonly kind: "grant"; readonly request: GrantRequest }
  | { readonly kind: "revoke"; readonly key: string }
  | {
      readonly kind: "event";
      readonly atMs: number;
      readonly request: EventRequest;
      readonly recorded: RecordedIds;
    }
  | { readonly kind: "refund"; readonly atMs: number; readonly entryId: string }
  | Hold
  | Settlement
  | Decision;
