import { Holdfast, type Output } from "@holdfast/sdk";
import { holdfastMiddleware } from "@holdfast/sdk/ai";
import type { LanguageModelMiddleware } from "ai";
import pricing from "../pricing";

// HOLDFAST_SERVICE_KEY is the name that earlier copies of this app used.
const {
  HOLDFAST_URL: baseUrl,
  HOLDFAST_API_KEY,
  HOLDFAST_SERVICE_KEY: apiKey = HOLDFAST_API_KEY,
} = process.env;
const holdfast = new Holdfast<typeof pricing>({ baseUrl, apiKey });
const NEW_CUSTOMER = { plan: "chat_free" } as const;

export const signUp = (id: string): Promise<unknown> => holdfast.customers.getOrCreate(id, NEW_CUSTOMER);
export const usageOf = (customer: string): Promise<Output<"getUsage">> => holdfast.usage.get({ customer });

/** Returns a link to Holdfast's hosted page, where the customer can upgrade, see invoices and cancel. */
export async function billingPageOf(customer: string): Promise<string> {
  const rights = { allowPurchases: true, allowBilling: true };
  return (await holdfast.customers.createPortalSession(customer, rights)).url;
}

/** Checks the customer's limit before each model call, and bills the tokens that the call used. */
export const meteringFor = (customer: string): LanguageModelMiddleware =>
  holdfastMiddleware({ client: holdfast, customer, price: pricing.models.chat, signUp: NEW_CUSTOMER });
