import type { Call, Output, PriceList, RequestOptions } from "./api.ts";
import type { PackKey, PlanKey } from "./keys.ts";

type Listed = Output<"listOffers">;

export interface Offers<Plan extends string = string, Pack extends string = string> {
  plans: (Listed["plans"][number] & { key: Plan })[];
  addOns: Listed["addOns"];
  packs: (Listed["packs"][number] & { key: Pack })[];
}

export interface OffersParams<List extends PriceList> extends RequestOptions {
  /** Omit it for a visitor. An unknown id also gets a visitor's offers. */
  readonly customer?: string;
  /** The plans to list. Default: the hosted page's plans, the default plan and the customer's current plan. */
  readonly plans?: readonly PlanKey<List>[];
  /** Default: the hosted page's packs. */
  readonly packs?: readonly PackKey<List>[];
  /** The number of seats used to price plans with a per-seat fee. Default: the customer's seats. */
  readonly seats?: number;
  /** The `trialDays` that you will pass to `attach`. It overrides the plans' own. Above 0, it allows plan changes during a trial. */
  readonly trialDays?: number;
  /** The `endTrial` that you will pass to `attach`. A trial's offers then have their whole fee as `estimatedCharge`. */
  readonly endTrial?: boolean;
}

export async function listOffers<List extends PriceList>(
  call: Call,
  { customer, plans, packs, endTrial, ...options }: OffersParams<List> = {},
): Promise<Offers<PlanKey<List>, PackKey<List>>> {
  const query = {
    externalId: customer,
    plans: plans?.join(),
    packs: packs?.join(),
    endTrial: endTrial ? ("true" as const) : undefined,
  };
  return (await call("listOffers", { ...options, ...query })) as Offers<PlanKey<List>, PackKey<List>>;
}
