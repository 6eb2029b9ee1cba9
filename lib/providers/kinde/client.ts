import { SECOND_MS } from "../../shared/durations.ts";
import { changePlan, readAgreements, type FetchedAgreements, type PlanChange } from "./agreements.ts";
import { createManagementApi } from "./api.ts";
import { findCustomer, type CustomerLookup } from "./customers.ts";
import { readEntitlements, type FetchedEntitlements } from "./entitlements.ts";
import type { Failure } from "./failure.ts";
import { readMeter, writeMeter, type MeterQuery, type FetchedMeter, type MeterWrite } from "./meters.ts";
import { checkSettings, type KindeSettings } from "./settings.ts";
import type { TokenStore } from "./token.ts";
import { readWebhooks, type FetchedWebhooks } from "./webhooks.ts";

const CALL_TIMEOUT_MS = 5 * SECOND_MS;
/**
 * The time limit of a read, including its retries and all its pages. It is shorter than the ten-second lease that the
 * gate takes while it refreshes a limit.
 */
const BUDGET_MS = 8 * SECOND_MS;
const ATTEMPTS_MAX = 4;

export interface KindeClientOptions extends KindeSettings {
  readonly tokenStore: TokenStore;
  /** The current time, possibly from a test clock. Used for token expiry and `sentAtMs`. */
  readonly nowMs: () => number;
  /** Returns a random number in [0, 1). */
  readonly random: () => number;
  readonly sleep: (ms: number) => Promise<void>;
  readonly fetch?: typeof fetch;
  /** Real elapsed time, used for an operation's time budget. */
  readonly elapsedMs?: () => number;
  readonly callTimeoutMs?: number;
  readonly budgetMs?: number;
  /** The maximum number of attempts per read, including the first. */
  readonly attemptsMax?: number;
}

/** The parts of Kinde's management API that Holdfast uses. Failures are returned, but `TokenStoreError` may be thrown. */
export interface KindeClient {
  findCustomer(query: { readonly userId: string }): Promise<CustomerLookup | Failure>;
  readEntitlements(query: { readonly customerId: string }): Promise<FetchedEntitlements | Failure>;
  readAgreements(query: { readonly customerId: string }): Promise<FetchedAgreements | Failure>;
  writeMeter(write: MeterWrite): Promise<{ readonly kind: "written" | "already_there" } | Failure>;
  readMeter(read: MeterQuery): Promise<FetchedMeter | Failure>;
  readWebhooks(): Promise<FetchedWebhooks | Failure>;
  /** Only `holdfast kinde-sandbox` changes a plan. It needs the scope `create:billing_agreements`. */
  changePlan(change: PlanChange): Promise<{ readonly kind: "written" | "already_there" } | Failure>;
}

/**
 * Creates a client for a Kinde tenant or the emulator. Kinde's own client forces https, and so cannot reach the
 * emulator. This client needs only fetch, URL, AbortController and timers, so it runs in both Convex actions and Node.
 * Throws `KindeSettingsError`.
 */
export function createKindeClient(options: KindeClientOptions): KindeClient {
  const api = createManagementApi({
    ...options,
    settings: checkSettings(options),
    // The wrapper calls `fetch` as a plain function, because some runtimes throw if `fetch` is called with another
    // object as `this`.
    fetch: options.fetch ?? ((input, init) => fetch(input, init)),
    elapsedMs: options.elapsedMs ?? (() => performance.now()),
    callTimeoutMs: options.callTimeoutMs ?? CALL_TIMEOUT_MS,
    budgetMs: options.budgetMs ?? BUDGET_MS,
    attemptsMax: options.attemptsMax ?? ATTEMPTS_MAX,
  });
  return {
    findCustomer: (query) => findCustomer(api, query),
    readEntitlements: (query) => readEntitlements(api, query),
    readAgreements: (query) => readAgreements(api, query),
    writeMeter: (write) => writeMeter(api, write),
    readMeter: (read) => readMeter(api, read),
    readWebhooks: () => readWebhooks(api),
    changePlan: (change) => changePlan(api, change),
  };
}
