import type { Entitlement } from "../../../lib/rules/billing/entitlements";
import type { ProviderPeriod } from "../../../lib/rules/billing/provider";
import type { DriftReading } from "../../../lib/rules/inbox/drift";
import type { Id } from "../../_generated/dataModel";
import type { ActionCtx } from "../../_generated/server";

export type CustomerSearchResult =
  | {
      readonly kind: "found";
      /** Null while the user or organization has no billing customer. */
      readonly customerId: string | null;
      readonly email: string | null;
      readonly name: string | null;
      /** Set for the provider's default organization, whose members are unrelated users. */
      readonly isDefaultOrganization?: true;
    }
  | { readonly kind: "not_found" }
  | { readonly kind: "failed"; readonly message: string };

export type PlanLookupResult =
  | {
      readonly kind: "read";
      readonly reading: DriftReading;
      /** The start of the provider's current cycle, if it reports one. */
      readonly periodStartMs: number | null;
      readonly period?: ProviderPeriod;
      readonly entitlements: Entitlement[];
    }
  /** The provider returned the plan, but its responses contradict each other, as they can during a plan change. */
  | { readonly kind: "inconsistent"; readonly reason: string }
  /**
   * The billing customer was not found. Its user or organization still exists, but has no other billing customer that
   * this account can use.
   */
  | { readonly kind: "unclear"; readonly reason: string }
  /** The user or organization has a new billing customer, which is now linked to the account. */
  | { readonly kind: "moved"; readonly reason: string }
  /** Neither the billing customer nor its user or organization exists. */
  | { readonly kind: "gone"; readonly reason: string }
  | { readonly kind: "failed"; readonly reason: string };

/** The methods that a provider's adapter adds if the provider, and not Holdfast, manages customers and their plans. */
export interface CustomerDirectory {
  /** Whether the deployment has credentials. The other methods throw without them. */
  isConfigured(): boolean;
  /** Finds the billing customer of a user or an organization. */
  findCustomer(ctx: ActionCtx, ownerId: string): Promise<CustomerSearchResult>;
  readPlan(ctx: ActionCtx, accountId: Id<"accounts">, customerId: string): Promise<PlanLookupResult>;
  /** Whether the provider has disabled all of Holdfast's webhook endpoints. False if that cannot be read. */
  areWebhooksDisabled(ctx: ActionCtx): Promise<boolean>;
}
