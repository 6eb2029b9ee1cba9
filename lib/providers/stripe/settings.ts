import { parseAnchor } from "../../rules/billing/cycle.ts";
import { isLoopback } from "../../shared/loopback.ts";

type Environment = Readonly<Record<string, string | undefined>>;

export interface StripeSettings {
  readonly key: string;
  readonly url: string;
}

const STRIPE_URL = "https://api.stripe.com";
export const STRIPE_CUSTOMER_ID = /^cus_\w{1,251}$/;
const SECRET_KEY = /^[sr]k_\w+$/;
const WEBHOOK_SECRET = /^whsec_[\w+/=-]+$/;

/** Reads the Stripe settings from the environment. Returns null if Stripe is turned off. */
export function stripeSettings(env: Environment): StripeSettings | null {
  const key = env["HOLDFAST_STRIPE_KEY"]?.trim() ?? "";
  return key === "" ? null : { key, url: env["HOLDFAST_STRIPE_URL"] || STRIPE_URL };
}

/** Returns the signing secrets of the webhook endpoint. There is more than one during a secret rotation. */
export function webhookSecrets(env: Environment): string[] {
  return (env["HOLDFAST_STRIPE_WEBHOOK_SECRET"] ?? "").split(/[\s,]+/).filter((secret) => secret !== "");
}

/** Whether customers' plans are taken from their Stripe subscriptions. */
export function usesStripeSubscriptions(env: Environment): boolean {
  return stripeSettings(env) !== null && webhookSecrets(env).length > 0;
}

export const isSandboxKey = (key: string): boolean => /^[sr]k_test_/.test(key);

export type StripeMode = "test" | "live";

export function stripeMode(env: Environment): StripeMode {
  return isSandboxKey(stripeSettings(env)?.key ?? "") ? "test" : "live";
}

/** The page of an object in Stripe's Dashboard, such as `invoices/in_123`. */
export function dashboardUrl(env: Environment, path: string): string {
  return `https://dashboard.stripe.com/${stripeMode(env) === "test" ? "test/" : ""}${path}`;
}

/** One entry per invalid variable. Messages never contain the key. */
export function stripeSettingsErrors(env: Environment): { variable: string; message: string }[] {
  const settings = stripeSettings(env);
  const restoredAt = parseAnchor(env["HOLDFAST_RESTORED_AT"] || "1970-01-01");
  // With a Convex deployment, the web server needs only the webhook secret and not the API key.
  const needsKey = webhookSecrets(env).length > 0 && !env["CONVEX_URL"];
  const problems = {
    HOLDFAST_STRIPE_KEY: (settings === null ? !needsKey : SECRET_KEY.test(settings.key))
      ? null
      : `must be a secret key (sk_…) or a restricted key (rk_…)${needsKey ? " when HOLDFAST_STRIPE_WEBHOOK_SECRET is set" : ""}`,
    HOLDFAST_STRIPE_URL: isSafeOrigin(env["HOLDFAST_STRIPE_URL"] || STRIPE_URL)
      ? null
      : "must be an https:// address without a path or credentials, or http:// on loopback",
    HOLDFAST_STRIPE_WEBHOOK_SECRET: webhookSecrets(env).every((secret) => WEBHOOK_SECRET.test(secret))
      ? null
      : "must be signing secrets (whsec_…), separated by commas",
    HOLDFAST_RESTORED_AT: restoredAt.ok ? null : restoredAt.message,
  };
  return Object.entries(problems).flatMap(([variable, problem]) =>
    problem === null ? [] : [{ variable, message: `${variable} ${problem}` }],
  );
}

function isSafeOrigin(text: string): boolean {
  if (!URL.canParse(text)) return false;
  const { protocol, hostname, origin, href } = new URL(text);
  return href === `${origin}/` && (protocol === "https:" || (protocol === "http:" && isLoopback(hostname)));
}
