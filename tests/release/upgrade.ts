import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { deserialize } from "node:v8";
import { onTestFinished } from "vitest";
import { readCatalogue } from "../../lib/emulators/kinde/catalogue.ts";
import { StripeEmulator } from "../../lib/emulators/stripe/emulator.ts";
import { addMonths } from "../../lib/emulators/stripe/periods.ts";
import { systemHost } from "../../lib/local-convex/host.ts";
import { operatorJwks } from "../../lib/server/auth/operator-token.ts";
import { thisRelease } from "../../scripts/stack/release.ts";
import { openProduct } from "../helpers/product.ts";
import { STRIPE_ENV } from "../helpers/stripe.ts";
import { EMULATOR_ENV, openEmulator, type TestEmulator } from "../lib/emulators/kinde/emulator-server.ts";
import { unpack } from "./releases.ts";

// oxlint-disable-next-line typescript/no-explicit-any -- recorded JSON responses
export type Fields = Record<string, any>;

/**
 * Reduces a statement to what was billed. Projections and the state of reporting change with time, so they are left
 * out.
 */
export function billOf({ currency, amount, lines }: Fields): object {
  const billed = lines.map(
    ({ projectedUnits: _a, projectedAmount: _b, reconciliation: _c, providerUnits: _d, ...line }: Fields) =>
      line,
  );
  return { currency, amount, lines: billed };
}

/** Starts the Kinde emulator on its recorded state, if the fixture has its catalogue, as those since f5b9140a do. */
async function openRecordedKinde(folder: string, startMs: number): Promise<TestEmulator | null> {
  const file = join(folder, "kinde-catalogue.json");
  if (!existsSync(file)) return null;
  const dataFile = join(folder, "data/kinde.sqlite");
  const kinde = await openEmulator({ catalogue: readCatalogue(file), dataFile });
  onTestFinished(() => kinde.close());
  kinde.advance(startMs - kinde.nowMs());
  return kinde;
}

/** Starts the upgraded product `afterMs` after the release stopped. Only the emulators and the webhook receiver respond. */
export async function upgrade(commit: string, afterMs = 0) {
  const folder = unpack(`${commit}-data.tar.gz`);
  const recorded = JSON.parse(readFileSync(join(folder, "recorded.json"), "utf8"));
  const startMs = recorded.stoppedAtMs + afterMs;
  let nowMs = (): number => startMs;
  const stripe = new StripeEmulator(() => nowMs());
  stripe.addMeter("api_tokens");
  Object.assign(stripe, recorded.billing?.stripeObjects);
  // Add the subscription fields that today's code needs. The recording has only the fields that the old release read.
  for (const subscription of stripe.subscriptions) {
    Object.assign(subscription, {
      automatic_tax: { enabled: false },
      billing_mode: { type: "flexible" },
      discounts: [],
      trial_start: null,
    });
    for (const item of subscription.items.data)
      Object.assign(item, { current_period_start: addMonths(item.current_period_end, -1), discounts: [] });
  }
  stripe.events = recorded.billing?.stripeEvents ?? [];
  // Since release 6b028155, a fixture includes a snapshot of the Stripe emulator's whole account.
  const snapshot = join(folder, "stripe.v8");
  if (existsSync(snapshot)) Object.assign(stripe, deserialize(readFileSync(snapshot)));
  const kinde = await openRecordedKinde(folder, startMs);
  const webhooks: Fields[] = [];
  const respond: typeof fetch = async (input, init) => {
    const request = new Request(input, { ...init, signal: null });
    if (kinde && request.url.startsWith(`${kinde.url}/`)) return await fetch(request);
    if (request.url.startsWith(`${STRIPE_ENV.HOLDFAST_STRIPE_URL}/v1/`)) return await stripe.fetch(request);
    if (!request.url.endsWith("/hook")) return new Response(null, { status: 503 });
    webhooks.push(await request.json());
    return new Response();
  };
  const dataFile = join(folder, "data/convex.sqlite");
  const serverSecret = readFileSync(join(folder, "data/server-secret"), "utf8").trim();
  const product = await openProduct({
    dataFile,
    startMs,
    release: thisRelease(),
    env: {
      ...STRIPE_ENV,
      ...(recorded.sessions && { HOLDFAST_OPERATOR_JWKS: operatorJwks(serverSecret) }),
      ...(kinde && { ...EMULATOR_ENV, KINDE_ISSUER_URL: kinde.url, HOLDFAST_CURRENCY: "USD" }),
      ...(stripe.subscriptions.length > 0 && { HOLDFAST_STRIPE_WEBHOOK_SECRET: "whsec_release" }),
    },
    host: { ...systemHost, fetch: respond },
  });
  nowMs = () => product.backend.nowMs();
  const statement = (accountId: string, cycle: string) =>
    product.operator(`GET /accounts/${accountId}/statement?cycle=${cycle}`);
  const as = (customer: string) => product.client(product.secret, customer);
  return { ...product, folder, recorded, serverSecret, stripe, kinde, webhooks, statement, as };
}
