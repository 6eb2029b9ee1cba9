import { omit } from "convex-helpers";
import { literals } from "convex-helpers/validators";
import { type ObjectType, v } from "convex/values";
import { unstatedGifts, keptLimits, withPlanDefaults } from "../../../lib/rules/catalog/plan-defaults";
import { featuresOf, hasIncluded } from "../../../lib/rules/pricing/coverage";
import { type Difference, differences } from "../../../lib/rules/pricing/edit";
import {
  type Fee,
  feeValidator,
  FIELD_NAMES,
  limitsValidator,
  RECORD_FIELDS,
  storedFieldValidators,
} from "../../../lib/rules/pricing/fields";
import {
  changedFields,
  fieldChangeValidators,
  mergeField,
  patchedRecords,
  recordPatchArgs,
} from "../../../lib/rules/pricing/requests";
import { withAdvice } from "../../../lib/shared/warning";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { refuse } from "../../lib/refuse";
import { checkKeyAndName, featuresBilledByMeter, quantityFeatures } from "./features";
import { resolveModelListChange } from "./models";
import { omittedFeatureError, withCapFeatures } from "./omittedFeature";
import type { LocalPlan } from "./plans";
import { checkPricing } from "./pricing";

/** Merges a request for a plan with the stored plan. Later steps read only its options, and ask `MergedPlan` about its terms. */

/** In a `PUT`, an omitted field keeps its stored value. */
export const planArgs = {
  key: v.string(),
  name: v.string(),
  ...fieldChangeValidators(FIELD_NAMES),
  ...storedFieldValidators(["currency"]),
  limits: v.optional(limitsValidator),
  description: v.optional(v.union(v.string(), v.null())),
  order: v.optional(v.union(v.number(), v.null())),
  trialDays: v.optional(v.nullable(v.number())),
  stripePriceIds: v.optional(v.union(v.array(v.string()), v.null())),
  isDefault: v.optional(v.union(v.boolean(), v.null())),
  isAddOn: v.optional(v.union(v.boolean(), v.null())),
  effective: v.optional(v.union(v.literal("now"), v.literal("next_cycle"))),
  subscribers: v.optional(v.literal("all")),
  correct: v.optional(v.boolean()),
  correctFee: v.optional(v.boolean()),
  dryRun: v.optional(v.boolean()),
};

/** In a `PATCH`, so does an omitted key of a record, such as one feature's limit. */
export const planPatchArgs = {
  ...planArgs,
  ...recordPatchArgs,
  name: v.optional(v.string()),
  limits: v.optional(limitsValidator),
  fee: v.optional(v.nullable(feeValidator.partial())),
};

/** A `file` is a pushed price list, which means only what it says. */
export const planRequestArgs = { ...planPatchArgs, form: literals("put", "patch", "file") };
export type PlanRequest = ObjectType<typeof planRequestArgs>;
type WholeRecords = ObjectType<typeof planArgs>;

export interface MergedPlan {
  readonly plan: LocalPlan;
  /** Whether the request names a value, or clears its whole field. */
  readonly isStated: (value: Pick<Difference, "field" | "key"> & Partial<Difference>) => boolean;
  /** Whether the request is a price list that leaves a value out, and so clears it. */
  readonly isOmitted: (value: Pick<Difference, "path">) => boolean;
}

/** `base` is the stored plan, or for a correction the plan before its latest edit. Throws `invalid`. */
export async function mergePlanRequest(
  ctx: Pick<QueryCtx, "db">,
  base: Doc<"plans"> | null,
  request: PlanRequest,
): Promise<MergedPlan> {
  const sent = wholeRecordsOf(base, request);
  const change = await withCapFeatures(sent, base, () => omittedFeatureError(ctx, { plan: sent }));
  checkKeyAndName(change);
  await checkPricing(ctx, change);
  const isStated: MergedPlan["isStated"] = (value) => states(request, value);
  const named = new Set(differences({}, changedFields(FIELD_NAMES, null, change)).map(({ path }) => path));
  const isOmitted: MergedPlan["isOmitted"] = ({ path }) => request.form === "file" && !named.has(path);
  const requested = await changedPlan(ctx, base, change);
  if (requested.isAddOn) return { plan: { ...requested, keptFree: {} }, isStated, isOmitted };

  const metered = await featuresBilledByMeter(ctx, featuresOf({ ...requested, prices: base?.prices }));
  const plan = withPlanDefaults(base, requested, isStated, metered);
  const gift =
    base &&
    unstatedGifts(base, plan, isStated, await quantityFeatures(ctx)).find((key) => !metered.includes(key));
  if (gift) {
    const stop = hasIncluded(plan, gift) ? `, or maxOverage.${gift} to 0` : "";
    refuse(
      "invalid",
      withAdvice(
        `${gift} would be free up to its limit, which was not meant as free usage. Give it a limit of the free units, or a price`,
        `Set limits.${gift} to a number${stop}`,
      ),
    );
  }
  return { plan, isStated, isOmitted };
}

function states(
  request: PlanRequest,
  { field, key, before, after }: Parameters<MergedPlan["isStated"]>[0],
): boolean {
  const value = request[field];
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value !== undefined;
  if (field !== "fee") return Object.hasOwn(value, key);
  const [was, is] = [before, after] as (Fee | undefined)[];
  return (["amount", "perSeat", "per"] as const).every((part) => part in value || was?.[part] === is?.[part]);
}

/** Returns the request with each field that it sends complete. */
function wholeRecordsOf(base: Doc<"plans"> | null, { form, ...request }: PlanRequest): WholeRecords {
  // Only the validator of a `PATCH` accepts a partial fee or record, or no name.
  const put = request as WholeRecords;
  if (base === null || form === "file") return put;
  const { name = base.name, currency = base.currency } = request;
  const fee = request.fee && mergedFee(base.fee, request.fee, currency === base.currency);
  if (form === "put")
    return { ...put, fee, limits: base.isAddOn ? put.limits : keptLimits(base, put.limits) };

  const records = patchedRecords(base, request);
  // Prices are amounts in the plan's currency, so they cannot be carried over to a new currency.
  const kept = Object.keys(records.prices ?? {}).filter(
    (feature) => !Object.hasOwn(request.prices ?? {}, feature),
  );
  if (currency !== base.currency && kept.length > 0)
    refuse("invalid", `To change the currency, also send the prices of: ${kept.join(", ")}`);
  // A null limit means unlimited, so null does not remove the key here.
  const limits = { ...base.limits, ...request.limits };
  return { ...omit(request, RECORD_FIELDS), ...records, name, currency, limits, fee };
}

/** A new amount alone must not turn a fee per seat or per year into a flat monthly one. */
function mergedFee(stored: Fee | undefined, sent: Partial<Fee>, isSameCurrency: boolean): Fee {
  const {
    amount = isSameCurrency ? stored?.amount : undefined,
    perSeat = stored?.perSeat,
    per = stored?.per,
  } = sent;
  if (amount === undefined)
    refuse("invalid", "fee.amount is required, because the plan has no fee in this currency");
  return { amount, perSeat: perSeat === false && stored?.perSeat !== false ? undefined : perSeat, per };
}

async function changedPlan(
  ctx: Pick<QueryCtx, "db">,
  row: Doc<"plans"> | null,
  change: WholeRecords,
): Promise<LocalPlan> {
  const fee = mergeField(row?.fee, change.fee);
  const prices = mergeField(row?.prices, change.prices);
  const hasPrices = Object.keys(prices ?? {}).length > 0;
  const { currency = (fee ?? hasPrices) ? row?.currency : undefined } = change;
  if (hasPrices && change.prices === undefined && currency !== row?.currency)
    refuse("invalid", "To change the currency, also send the prices");
  // The fee is an amount in the plan's currency, so it cannot be carried over to a new currency.
  if (fee !== undefined && change.fee === undefined && currency !== row?.currency)
    refuse("invalid", "To change the currency, also send the fee");
  return {
    key: change.key,
    name: change.name,
    description: mergeField(row?.description, change.description)?.trim() || undefined,
    order: mergeField(row?.order, change.order),
    trialDays: mergeField(row?.trialDays, change.trialDays === 0 ? null : change.trialDays),
    ...changedFields(FIELD_NAMES, row, change),
    fee: fee && { ...fee, per: fee.per === "year" ? fee.per : undefined },
    limits: change.limits ?? row?.limits ?? {},
    currency,
    models: await resolveModelListChange(ctx, row?.models, change.models),
    stripePriceIds: mergeField(
      row?.stripePriceIds,
      change.stripePriceIds && [...new Set(change.stripePriceIds)],
    ),
    isDefault: mergeField<boolean>(row?.isDefault, change.isDefault) || undefined,
    isAddOn: mergeField<boolean>(row?.isAddOn, change.isAddOn) || undefined,
  };
}
