import { z } from "zod";
import { PRICE_PATTERN, PRICE_RULE, priceFromNumber } from "../../rules/billing/money.ts";

/*
 * Parses HOLDFAST_KINDE_PLANS, the plans that the customer app displays. Limits and invoices come from the plans in
 * Kinde itself.
 */

/** The maximum number of plans. It is low because every page of the app receives the whole list. */
const PLANS_MAX = 20;
const TEXT_LENGTH_MAX = 200;

const price = z.preprocess(
  (value) => (typeof value === "number" ? priceFromNumber(value) : value),
  z.string(PRICE_RULE).regex(PRICE_PATTERN, PRICE_RULE),
);
const TEXT_RULE = `must be text of 1 to ${TEXT_LENGTH_MAX} characters`;
const text = z.string(TEXT_RULE).trim().min(1, TEXT_RULE).max(TEXT_LENGTH_MAX, TEXT_RULE);
const KEY_RULE = "must be the plan's key at Kinde: 1 to 100 letters, digits, _ and -";
const TOKENS_RULE = "must be a whole number from 0, or null for unlimited";
const LIST_RULE = `must be a JSON array of 1 to ${PLANS_MAX} plans, such as [{"key":"pro","name":"Pro","fee":"29","tokens":100000}]`;

const plan = z.strictObject({
  key: z.string(KEY_RULE).regex(/^[\w-]{1,100}$/, KEY_RULE),
  name: text,
  /** The monthly fee. */
  fee: price.refine((fee) => !/\.\d\d0*[1-9]/.test(fee), "must have at most two decimal places"),
  tokens: z.int(TOKENS_RULE).min(0, TOKENS_RULE).nullable(),
  clicks: z.int(TOKENS_RULE).min(0, TOKENS_RULE).nullish(),
  clickPrice: price.optional(),
  description: text.optional(),
});
const list = z.array(plan, LIST_RULE).min(1, LIST_RULE).max(PLANS_MAX, LIST_RULE);

export type KindePlan = z.output<typeof plan>;

export const DEFAULT_KINDE_PLANS: readonly KindePlan[] = [
  {
    key: "customer_free_plan",
    name: "Free",
    fee: "0",
    tokens: 10_000,
    clickPrice: "0",
    description: "For evaluation.",
  },
  {
    key: "customer_starter_plan",
    name: "Starter",
    fee: "9",
    tokens: 30_000,
    clickPrice: "0.002",
    description: "For one worker.",
  },
  {
    key: "customer_pro_plan",
    name: "Pro",
    fee: "29",
    tokens: 100_000,
    clickPrice: "0.001",
    description: "For concurrent workers.",
  },
];

type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Parses the plans in HOLDFAST_KINDE_PLANS, or returns null if that variable is not set. Throws a RangeError that names
 * the invalid plan and field.
 */
export function configuredKindePlans(env: Environment): readonly KindePlan[] | null {
  const setting = env["HOLDFAST_KINDE_PLANS"]?.trim() ?? "";
  if (setting === "") return null;
  const parsed = list.safeParse(parseSetting(setting));
  if (!parsed.success) {
    const { path, message } = parsed.error.issues[0]!;
    const [index, field] = path;
    const place = index === undefined ? "" : `is invalid at plan ${Number(index) + 1}: `;
    throw new RangeError(
      `HOLDFAST_KINDE_PLANS ${place}${field === undefined ? "" : `${String(field)} `}${message}`,
    );
  }
  const keys = parsed.data.map(({ key }) => key);
  const repeated = keys.find((key, index) => keys.indexOf(key) < index);
  if (repeated !== undefined) throw new RangeError(`HOLDFAST_KINDE_PLANS lists the key ${repeated} twice`);
  return parsed.data;
}

function parseSetting(setting: string): unknown {
  try {
    return JSON.parse(setting);
  } catch (cause) {
    throw new RangeError(`HOLDFAST_KINDE_PLANS is not valid JSON: ${(cause as Error).message}`, { cause });
  }
}
