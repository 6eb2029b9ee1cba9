import { ConvexError } from "convex/values";
import { Stripe } from "stripe";
import { SECOND_MS } from "../../shared/durations.ts";
import { stripeSettingsErrors, stripeSettings } from "./settings.ts";
import type { MeterDeliveryResult, MeterEvent } from "./validators.ts";

/* The connection to Stripe, and its meters. */

const TIMEOUT_MS = 10 * SECOND_MS;
/** The maximum number of meters to list, which is ten pages. */
const METERS_MAX = 1_000;
/**
 * The maximum length of an error text. It fits Stripe's permission errors, which name the missing permission after
 * about 300 characters.
 */
const ERROR_LENGTH_MAX = 500;
/** With these statuses, Stripe has not recorded the request. */
const REJECTED_STATUSES: ReadonlySet<number> = new Set([400, 401, 403, 404, 429]);

type HttpClient = NonNullable<Stripe.StripeConfig["httpClient"]>;
export type WrapClient = (client: HttpClient) => HttpClient;

/** The request cannot succeed until a setting changes in Holdfast or in Stripe. */
export class StripeSetupError extends Error {}

/** Throws `StripeSetupError` if the settings are missing or invalid. The client never retries, unless `wrap` adds that. */
export function connectStripe(
  env: Readonly<Record<string, string | undefined>>,
  wrap: WrapClient = (client) => client,
): Stripe {
  const settings = stripeSettings(env);
  if (settings === null) throw new StripeSetupError("HOLDFAST_STRIPE_KEY is not set");
  const [settingsError] = stripeSettingsErrors(env);
  if (settingsError !== undefined) throw new StripeSetupError(settingsError.message);
  const { protocol, hostname, port } = new URL(settings.url);
  return new Stripe(settings.key, {
    host: hostname,
    port: port || (protocol === "http:" ? 80 : 443),
    protocol: protocol === "http:" ? "http" : "https",
    httpClient: wrap(Stripe.createFetchHttpClient(fetchOnce)),
    maxNetworkRetries: 0,
    timeout: TIMEOUT_MS,
    telemetry: false,
  });
}

/** Makes a client fail each write that could still be running at `endMs`, without sending it. */
export function writingUntil(endMs: number): WrapClient {
  return (client) => ({
    getClientName: () => client.getClientName(),
    async makeRequest(...request) {
      const [, , , method] = request;
      if (method !== "GET" && Date.now() + TIMEOUT_MS > endMs) throw new Error("Stripe responded too slowly");
      return await client.makeRequest(...request);
    },
  });
}

/**
 * Hides network error codes from Stripe's SDK, which retries after some of them even with retries off. Holdfast's
 * record of the usage sent to Stripe must see every attempt.
 */
const fetchOnce: typeof fetch = (url, init) =>
  fetch(url, { ...init, redirect: "manual" }).catch((cause: unknown) => {
    throw new Error("Stripe did not respond", { cause });
  });

export function createMeterEvent(
  stripe: Stripe,
  { identifier, eventName, customerId, units, timestampMs }: MeterEvent,
): Promise<Stripe.Response<Stripe.Billing.MeterEvent>> {
  const payload = { stripe_customer_id: customerId, value: String(units) };
  return stripe.billing.meterEvents.create(
    { event_name: eventName, identifier, timestamp: timestampMs / SECOND_MS, payload },
    // Use a new idempotency key, because Stripe would replay the first response, even an error. `identifier` prevents
    // duplicates.
    { idempotencyKey: crypto.randomUUID() },
  );
}

/** Makes one attempt to send a meter event. Never throws. */
export async function deliverMeterEvent(
  connect: () => Stripe,
  event: MeterEvent,
): Promise<MeterDeliveryResult> {
  try {
    const { identifier, lastResponse } = await createMeterEvent(connect(), event);
    if (lastResponse.statusCode === 200 && identifier === event.identifier) return { kind: "accepted" };
    const error = `Stripe responded with status ${lastResponse.statusCode} and did not confirm the event`;
    return { kind: "unknown", error, retryAfterMs: null };
  } catch (error) {
    return isDuplicate(error, event.identifier) ? { kind: "accepted" } : failureOf(error);
  }
}

/** Whether Stripe rejected an event as a duplicate. This error has no code, so the message is matched. */
export function isDuplicate(error: unknown, identifier: string): boolean {
  if (!(error instanceof Stripe.errors.StripeError) || error.statusCode !== 400) return false;
  return error.message.replace(/\.$/, "").endsWith(`already exists with identifier ${identifier}`);
}

export function failureOf(thrown: unknown): Exclude<MeterDeliveryResult, { kind: "accepted" }> {
  const { statusCode = 0, headers = {} } = thrown instanceof Stripe.errors.StripeError ? thrown : {};
  // A refusal's own message is its data as JSON.
  const refusal = thrown instanceof ConvexError ? (thrown.data as { message?: string }).message : undefined;
  const message = refusal ?? (thrown instanceof Error ? thrown.message : String(thrown));
  // Redact API keys, because Stripe's error for an invalid key quotes part of the key.
  const safe = message.replaceAll(/\b[sr]k_[\w*]+/g, "(key)").slice(0, ERROR_LENGTH_MAX);
  const retryAfterSeconds = Number(headers["retry-after"]);
  const failure = {
    error: statusCode === 0 ? safe : `Stripe responded with status ${statusCode}: ${safe}`,
    retryAfterMs: retryAfterSeconds > 0 ? retryAfterSeconds * SECOND_MS : null,
  };
  return thrown instanceof StripeSetupError || REJECTED_STATUSES.has(statusCode)
    ? { kind: "rejected", ...failure, isInvalid: statusCode === 400 }
    : { kind: "unknown", ...failure };
}

/** Whether an `error` text from `failureOf` reports an invalid key or a missing permission. Retrying cannot fix those. */
export const isKeyRefused = (error: string): boolean => /^Stripe responded with status 40[13]\b/.test(error);

/**
 * Wraps `read` so that its result is cached per Stripe client and id. Failures are not cached. A client lives only for
 * one request or one attempt of a worker.
 */
export function oncePerClient<Value>(
  read: (stripe: Stripe, id: string) => Promise<Value>,
): (stripe: Stripe, id?: string) => Promise<Value> {
  const clients = new WeakMap<Stripe, Map<string, Value>>();
  return async (stripe, id = "") => {
    const values = clients.get(stripe) ?? new Map<string, Value>();
    clients.set(stripe, values);
    const value = values.get(id) ?? (await read(stripe, id));
    values.set(id, value);
    return value;
  };
}

/** Lists the active meters. The list is cached per client, so it omits meters created after the first call. */
export const listActiveMeters: (stripe: Stripe) => Promise<readonly Stripe.Billing.Meter[]> =
  oncePerClient(readActiveMeters);

async function readActiveMeters(stripe: Stripe): Promise<Stripe.Billing.Meter[]> {
  const meters: Stripe.Billing.Meter[] = [];
  for (let hasMore = true; hasMore && meters.length < METERS_MAX;) {
    const after = meters.length === 0 ? {} : { starting_after: meters.at(-1)?.id };
    const page = await stripe.billing.meters.list({ status: "active", limit: 100, ...after });
    meters.push(...requireListData(page));
    hasMore = page.has_more && page.data.length > 0;
  }
  return meters;
}

export async function findMeterId(stripe: Stripe, eventName: string): Promise<string> {
  const meter = (await listActiveMeters(stripe)).find((each) => each.event_name === eventName);
  if (meter === undefined)
    throw new StripeSetupError(`Stripe has no active meter for the event ${eventName}`);
  return meter.id;
}

/** A customer's total on a meter. The range is in whole minutes and excludes its end. */
export async function readSummary(
  stripe: Stripe,
  meterId: string,
  customer: string,
  { startMs, endMs }: { readonly startMs: number; readonly endMs: number },
): Promise<number> {
  const range = { start_time: startMs / SECOND_MS, end_time: endMs / SECOND_MS };
  const summaries = requireListData(
    await stripe.billing.meters.listEventSummaries(meterId, { customer, ...range }),
  );
  const totalUnits = summaries.reduce((sum, summary) => sum + summary.aggregated_value, 0);
  if (!Number.isSafeInteger(totalUnits))
    throw new StripeSetupError(`Stripe's summary is not a whole number: ${totalUnits}`);
  return totalUnits;
}

/**
 * Throws unless the status is 200. Stripe's SDK treats any JSON without an `error` field as a success, whatever the
 * status.
 */
export async function requireOkResponse<Result>(request: Promise<Stripe.Response<Result>>): Promise<Result> {
  const response = await request;
  const { statusCode } = response.lastResponse;
  if (statusCode !== 200) throw new Error(`Stripe responded with status ${statusCode}`);
  return response;
}

/** Whether Stripe rejected a request because it has no such customer, price or subscription. */
export function isMissingResourceError(
  thrown: unknown,
  name: "customer" | "price" | "subscription",
): boolean {
  return (
    thrown instanceof Stripe.errors.StripeError &&
    thrown.code === "resource_missing" &&
    thrown.message.startsWith(`No such ${name}`)
  );
}

export function requireListData<Item>({ data, lastResponse }: Stripe.Response<Stripe.ApiList<Item>>): Item[] {
  if (lastResponse.statusCode === 200 && Array.isArray(data)) return data;
  throw new Error(`Stripe responded with status ${lastResponse.statusCode} and no list`);
}
