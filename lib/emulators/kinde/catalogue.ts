import { readFileSync } from "node:fs";
import { z } from "zod";
import { FEATURE_CLICKS, FEATURE_TOKENS } from "../../rules/billing/features.ts";
import { multiplyPrice } from "../../rules/billing/money.ts";
import { configuredKindePlans, type KindePlan } from "../../providers/kinde/plans.ts";
import { ConfigError } from "./config.ts";
import DEFAULT_CATALOGUE from "./catalogue.json" with { type: "json" };

/** The format of the plan and feature keys that an admin chooses in Kinde. */
const key = z.string().regex(/^[A-Za-z0-9_-]{1,100}$/, "must be letters, digits, _ and -");

const feature = z.strictObject({
  key,
  name: z.string().min(1),
  /** The maximum number of units per cycle, or null for unlimited. */
  limit: z.int().min(0).nullable(),
  /** Whether usage is reported to a meter. On/off features have no meter. */
  metered: z.boolean().default(true),
  /** Price of one unit, in cents. Null if there is no single price, as with tiers. */
  unitAmountCents: z.number().min(0).nullable().default(0),
});

const plan = z.strictObject({
  key,
  name: z.string().min(1),
  monthlyPriceCents: z.int().min(0),
  /** The length of the free trial. A customer gets one trial, on the first such plan that it chooses. */
  trialDays: z.int().min(1).max(730).optional(),
  features: z.array(feature).refine(hasUniqueKeys, "two features have the same key"),
});

const catalogue = z
  .strictObject({
    /** The default plan for a new user who did not request a plan. */
    signUpPlan: key,
    plans: z.array(plan).min(1).refine(hasUniqueKeys, "two plans have the same key"),
  })
  .refine(({ signUpPlan, plans }) => plans.some((plan) => plan.key === signUpPlan), {
    error: "must match a plan in the catalogue",
    path: ["signUpPlan"],
  });

export type Plan = z.output<typeof plan>;
export interface Catalogue extends z.output<typeof catalogue> {
  /** Plans that are no longer offered. Customers who are on such a plan keep its terms. */
  readonly retiredPlans?: readonly Plan[];
}
export type Feature = Plan["features"][number];

export function defaultCatalogue(): Catalogue {
  return catalogue.parse(DEFAULT_CATALOGUE);
}

/** Reads a catalogue file. Throws a one-line `ConfigError` that names the file and the field if the file is invalid. */
export function readCatalogue(file: string): Catalogue {
  let content: unknown;
  try {
    content = JSON.parse(readFileSync(file, "utf8"));
  } catch (cause) {
    throw new ConfigError(`The catalogue ${file} cannot be read as JSON.`, { cause });
  }
  const parsed = catalogue.safeParse(content);
  if (parsed.success) return parsed.data;
  const issue = parsed.error.issues[0]!;
  throw new ConfigError(`The catalogue ${file} is invalid at ${issue.path.join(".")}: ${issue.message}.`);
}

/**
 * Chooses the catalogue from the first of these sources that is set:
 * 1. `file`. It may have extra plans, but it must have every plan of HOLDFAST_KINDE_PLANS, with the same terms.
 * 2. HOLDFAST_KINDE_PLANS. Its first plan is the sign-up plan.
 * 3. The default catalogue.
 */
export function chooseCatalogue(
  file: string | undefined,
  env: Readonly<Record<string, string | undefined>>,
): Catalogue {
  const offered = configuredKindePlans(env)?.map(planOf) ?? [];
  const chosen = file ? readCatalogue(file) : defaultCatalogue();
  const signUpPlan = file ? undefined : configuredSignUpPlan(env);
  if (signUpPlan !== undefined) return { signUpPlan, plans: offered, retiredPlans: chosen.plans };
  for (const each of offered) {
    const own = findPlan(chosen, each.key);
    if (own === null || termsOf(own) !== termsOf(each))
      throw new ConfigError(
        `HOLDFAST_KINDE_PLANS offers ${each.key} with ${termsOf(each)}, but the catalogue ${file} has ${own === null ? "no such plan" : termsOf(own)}.`,
      );
  }
  return chosen;
}

/** The key of the first plan of HOLDFAST_KINDE_PLANS, if that is set. Throws ConfigError unless the plan is free. */
export function configuredSignUpPlan(env: Readonly<Record<string, string | undefined>>): string | undefined {
  const first = configuredKindePlans(env)?.[0];
  if (first !== undefined && Number(first.fee) > 0)
    throw new ConfigError(
      `New users get the first plan of HOLDFAST_KINDE_PLANS, but ${first.key} has a fee. List a free plan first.`,
    );
  return first?.key;
}

function planOf({ key, name, fee, tokens, clicks = null, clickPrice = "0" }: KindePlan): Plan {
  const cents = (amount: string): number => Number(multiplyPrice(amount, 100));
  const features = [
    { key: FEATURE_TOKENS, name: "Tokens", limit: tokens, metered: true, unitAmountCents: 0 },
    { key: FEATURE_CLICKS, name: "Clicks", limit: clicks, metered: true, unitAmountCents: cents(clickPrice) },
  ];
  return { key, name, monthlyPriceCents: cents(fee), features };
}

function termsOf({ monthlyPriceCents, features }: Plan): string {
  const [tokens, clicks] = [FEATURE_TOKENS, FEATURE_CLICKS].map((wanted) =>
    features.find(({ key }) => key === wanted),
  );
  const limit = tokens === undefined ? 0 : (tokens.limit ?? "unlimited");
  return `${limit} tokens for ${monthlyPriceCents} cents, and clicks at ${clicks?.unitAmountCents ?? 0} cents`;
}

export function findPlan(catalogue: Catalogue, planKey: string): Plan | null {
  return [...catalogue.plans, ...(catalogue.retiredPlans ?? [])].find((plan) => plan.key === planKey) ?? null;
}

function hasUniqueKeys(items: readonly { key: string }[]): boolean {
  return new Set(items.map((item) => item.key)).size === items.length;
}
