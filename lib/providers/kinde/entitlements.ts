import type { Entitlement } from "../../rules/billing/entitlements.ts";
import type { ManagementApi } from "./api.ts";
import type { Failure } from "./failure.ts";
import { readPages, tooLong } from "./paging.ts";
import { entitlementsAnswer } from "./schemas.ts";

const PATH = "/api/v1/billing/entitlements";

export interface EntitlementsRead {
  readonly kind: "read";
  /** When the first request was sent: what changed after it may not be in the answer. */
  readonly sentAtMs: number;
  readonly plans: readonly { readonly key: string; readonly subscribedAtMs: number | null }[];
  readonly entitlements: readonly Entitlement[];
}

/** What a customer is entitled to, all pages of it. A list that could not be read to its end is a failure. */
export async function readEntitlements(
  api: ManagementApi,
  { customerId }: { readonly customerId: string },
): Promise<EntitlementsRead | Failure> {
  const answer = await readPages(api, api.startBudget(), {
    path: PATH,
    query: { customer_id: customerId, expand: "plans" },
    schema: entitlementsAnswer,
    split: (page) => ({ ids: page.entitlements.map(({ id }) => id), hasMore: page.has_more, page }),
  });
  if (answer.kind === "failed") return answer;
  if (answer.value.truncated) return tooLong(PATH);
  const { pages } = answer.value;
  // Every page repeats the plans, and an item may slide onto the next page between two reads.
  const plans = new Map(pages.flatMap((page) => page.plans).map((plan) => [plan.key, plan]));
  const rows = new Map(pages.flatMap((page) => page.entitlements).map((row) => [row.id, row]));
  return {
    kind: "read",
    sentAtMs: answer.sentAtMs,
    plans: [...plans.values()],
    entitlements: [...rows.values()].map(({ id: _id, ...entitlement }) => entitlement),
  };
}

/** When the customer subscribed first, which is where the cycles begin: a change of plan does not move them. */
export function firstSubscribedMs(plans: EntitlementsRead["plans"]): number | null {
  const startsMs = plans.flatMap(({ subscribedAtMs }) => subscribedAtMs ?? []);
  return startsMs.length === 0 ? null : Math.min(...startsMs);
}
