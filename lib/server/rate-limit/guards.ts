import { SECOND_MS } from "../../shared/durations.ts";
import { problemResponse } from "../api/responses.ts";
import { withBufferedBody } from "../http/buffered-request.ts";
import type { RenewalSlot } from "../auth/browser-token.ts";
import {
  ClientLimits,
  ENTRY_PAGE_LIMIT,
  FAILED_KEY_LIMIT,
  FAILED_OPERATOR_SIGN_IN_LIMIT,
  FAILED_SESSION_LIMIT,
  HEALTH_CHECK_LIMIT,
  PUBLIC_PAGE_CPU_LIMIT,
  REFUSED_WEBHOOK_LIMIT,
  SIGN_IN_LIMIT,
  UNKNOWN_CODE_LIMIT,
} from "./client-limits.ts";
import { ClientSlots, type SlotResult } from "./client-slots.ts";
import { type GuardName, throttleCounts } from "./throttle-counts.ts";
import type { PlainRequest, PlainResponse } from "../http/messages.ts";
import { noticePage } from "../http/notice-page.ts";
import { PAGES } from "../redirect/pages.ts";
import type { KeyOwnerLookup } from "../auth/key-owners.ts";
import { KnownCredentials, type PresentedCredential, presentedCredentialOf } from "../auth/credential.ts";

/**
 * An incoming request with its connection's state. `client` returns the result of `clientOf`, and `nowMs` is a
 * monotonic clock.
 */
export interface IncomingRequest {
  readonly request: PlainRequest;
  readonly pathname: string;
  readonly client: () => string;
  readonly nowMs: () => number;
  /** Whether the client has closed the connection. */
  readonly hasLeft: () => boolean;
  /** Counts the body against this owner's share of the memory budget, instead of the client's. Call it before reading. */
  readonly assignBody?: (owner: string) => void;
  /** Lets the connection stay silent for this long. The signal aborts if the client leaves before the response ends. */
  readonly keepOpen?: (silenceMs: number) => AbortSignal;
  /** Resolves when the response has been sent or its connection is lost. */
  readonly closed?: () => Promise<unknown>;
}

/** A request that a rate limit guard has admitted. */
export interface AdmittedRequest {
  /** The request to pass to the handler. */
  readonly request: PlainRequest;
  /** Call it once with the response's status. If it returns a response, that is sent instead. */
  readonly onResponse: (status: number) => PlainResponse | null;
}

/**
 * A rate limit guard's decision: an `AdmittedRequest`, the response to send if the request is throttled, or null if the
 * request is admitted without tracking.
 */
export type GuardDecision = AdmittedRequest | PlainResponse | null;

/** Rate-limits the clients of a route that can be reached without signing in. */
export interface Guard {
  admit(inbound: IncomingRequest): GuardDecision | Promise<GuardDecision>;
}

/** A rate limit guard that never queues a request. */
export interface SynchronousGuard extends Guard {
  admit(inbound: IncomingRequest): PlainResponse | null;
}

export interface KeyGuard extends Guard {
  /** Pass `customer` if a service key acts for a customer other than the one in the `Holdfast-Customer` header. */
  admit(inbound: IncomingRequest, customer?: string | null): GuardDecision | Promise<GuardDecision>;
}

type Refuse = (waitMs: number) => PlainResponse;

/** Wraps a function that builds a refusal, so that each call is counted in the rate limiter's metrics. */
function refusing<Args extends unknown[]>(name: GuardName, respond: (...args: Args) => PlainResponse) {
  return (...args: Args): PlainResponse => {
    throttleCounts()[name] += 1;
    return respond(...args);
  };
}

const DETAIL = "Too many failed requests from this IP address. Wait before retrying.";

const asProblem: Refuse = (waitMs) =>
  problemResponse("too_many_requests", DETAIL, { retryAfterMs: Math.max(1, waitMs) });

const busyProblem = (): PlainResponse =>
  problemResponse(
    "busy",
    "Too many requests are queued. This request was not processed and is safe to retry.",
    {
      retryAfterMs: SECOND_MS,
    },
  );

const asPage: Refuse = (waitMs) =>
  noticePage({
    status: 429,
    title: "Too many requests",
    text: "Your IP address has sent too many requests. Please try again in a moment.",
    links: [{ href: "/", name: "Go to the home page" }],
    headers: { "retry-after": String(Math.max(1, Math.ceil(waitMs / 1000))) },
  });

interface SlotRules {
  readonly slots: ClientSlots;
  readonly refuse: Refuse;
  /** The response for a request that got no slot in time. */
  readonly busyResponse: () => PlainResponse;
  /** Whether the request may be valid, and so is checked even if its client has no attempts left. */
  readonly mayBeValid: boolean;
  readonly isFailure: (status: number) => boolean;
}

/**
 * Admits a request once it gets a slot. If the request fails and the client had no attempts left, the response is
 * replaced with a rate limit error.
 */
function admitWithSlot(inbound: IncomingRequest, rules: SlotRules): GuardDecision | Promise<GuardDecision> {
  const { slots, refuse, busyResponse, mayBeValid, isFailure } = rules;
  const { request, hasLeft } = inbound;
  const client = inbound.client();
  const refusal = () => refuse(slots.limits.waitMs(client, inbound.nowMs()));
  const passOf = (slot: SlotResult): GuardDecision => {
    if (slot === null) return refusal();
    if (slot === "busy") return busyResponse();
    const onResponse = (status: number) => {
      const hasFailed = isFailure(status);
      slot.end(hasFailed, inbound.nowMs());
      return hasFailed && slot.isBeyond ? refusal() : null;
    };
    return { request, onResponse };
  };
  const taken = slots.take(client, { mayBeValid, hasLeft }, inbound.nowMs());
  return taken instanceof Promise ? taken.then(passOf) : passOf(taken);
}

/**
 * The guard for routes that take an API key or a session. It throttles a client that presents invalid credentials.
 * - Both 401 and 403 count as failures, because a wrong key on an operator route gets 403.
 * - A credential that was recently valid passes at once.
 * - Once a client has no attempts left, credentials that were recently invalid are refused. Unknown credentials are
 *   still checked, a few at a time, so that a valid key works even if others at the same address send invalid ones.
 * - No byte of a body is read until the request's key is verified.
 */
export function keyGuard(ownerOf: KeyOwnerLookup): KeyGuard {
  const known = new KnownCredentials();
  const kinds = {
    key: {
      slots: new ClientSlots(FAILED_KEY_LIMIT),
      refuse: refusing("keys", asProblem),
      busyResponse: refusing("keys", busyProblem),
    },
    session: {
      slots: new ClientSlots(FAILED_SESSION_LIMIT),
      refuse: refusing("sessions", asProblem),
      busyResponse: refusing("sessions", busyProblem),
    },
  };
  /** Builds the pass for a request with a credential. `slot` is absent if the credential was recently valid. */
  const passOf = (
    inbound: IncomingRequest,
    credential: PresentedCredential,
    customer: string | null,
    slot?: AdmittedRequest,
  ): AdmittedRequest => {
    const { request, client, nowMs } = inbound;
    const verify = async (): Promise<void> => {
      const accountId = await ownerOf(credential.hash, request);
      known.note(credential, 200);
      // The slot is released here, so that a slow upload or model call does not delay the client's other requests.
      slot?.onResponse(200);
      slot = undefined;
      inbound.assignBody?.(accountId ?? `${credential.hash} ${client()} ${customer}`);
    };
    return {
      request: request.body === null ? request : { ...request, body: bodyAfter(verify, request.body) },
      onResponse(status) {
        const isWrong = known.note(credential, status) === "wrong";
        if (slot !== undefined) return slot.onResponse(status);
        if (isWrong) kinds[credential.kind].slots.limits.count(client(), nowMs());
        return null;
      },
    };
  };
  return {
    admit(inbound, customer) {
      // An OPTIONS request is served without checking the key, so it neither validates the key nor counts as a failure.
      if (inbound.request.method === "OPTIONS") return null;
      const credential = presentedCredentialOf(inbound.request);
      const kind = kinds[credential?.kind ?? "key"];
      const isFailure = (status: number) =>
        status === 401 || (status === 403 && credential?.kind !== "session");
      if (credential === null) return admitWithSlot(inbound, { ...kind, isFailure, mayBeValid: false });
      const named = inbound.request.headers.get("holdfast-customer") ?? customer ?? null;
      if (known.isGood(credential)) return passOf(inbound, credential, named);
      return Promise.resolve(
        admitWithSlot(inbound, { ...kind, isFailure, mayBeValid: !known.isWrong(credential) }),
      ).then((slot) => (slot === null || "status" in slot ? slot : passOf(inbound, credential, named, slot)));
    },
  };
}

/**
 * Yields `body` after `verify` succeeds. It is declared at module level, because a generator function that is created
 * per request allocates its own prototype.
 */
async function* bodyAfter(
  verify: () => Promise<void>,
  body: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  await verify();
  yield* body;
}

/**
 * The rate limit guard for the webhook endpoint. A delivery counts as a failure if the tenant did not sign it, or if it
 * cannot be verified yet (503). Each body is read before the request takes a concurrency slot. It is verified even if
 * the client has no attempts left, because a valid signature proves that it comes from the provider.
 */
export function webhookGuard(bodyBytesMax: number): Guard {
  return bodyGuard(bodyBytesMax, {
    slots: new ClientSlots(REFUSED_WEBHOOK_LIMIT),
    refuse: refusing("webhooks", asProblem),
    busyResponse: refusing("webhooks", busyProblem),
    mayBeValid: true,
    isFailure: (status) => (status >= 400 && status < 500) || status === 503,
  });
}

/** For the operator's sign-in form. The right key is accepted even while others at the same address send wrong ones. */
export function operatorSignInGuard(bodyBytesMax: number): Guard {
  return bodyGuard(bodyBytesMax, {
    slots: new ClientSlots(FAILED_OPERATOR_SIGN_IN_LIMIT),
    refuse: refusing("sign_ins", asProblem),
    busyResponse: refusing("sign_ins", busyProblem),
    mayBeValid: true,
    isFailure: (status) => status === 401 || status === 403,
  });
}

/** Reads the body first, so that a slow client does not occupy a slot. */
function bodyGuard(bodyBytesMax: number, rules: SlotRules): Guard {
  return {
    async admit(inbound) {
      const request = await withBufferedBody(inbound.request, bodyBytesMax);
      return await admitWithSlot({ ...inbound, request }, rules);
    },
  };
}

/**
 * The rate limit guard for short links, which limits requests for unknown codes. A cached link is always served. Any
 * other code is looked up when it gets a slot, even if another visitor at the same address is scanning codes.
 */
export function shortLinkGuard(isCached: (code: string) => boolean): Guard {
  const rules: SlotRules = {
    slots: new ClientSlots(UNKNOWN_CODE_LIMIT),
    refuse: refusing("codes", asPage),
    busyResponse: refusing("codes", () => PAGES.unavailable),
    mayBeValid: true,
    isFailure: (status) => status === 404,
  };
  return { admit: (inbound) => (isCached(inbound.pathname.slice(1)) ? null : admitWithSlot(inbound, rules)) };
}

/** Limits session renewals, each of which calls the provider. Only renewals that return no new token count as failures. */
export function createRenewalLimiter() {
  const slots = new ClientSlots(FAILED_SESSION_LIMIT);
  return async ({ client, nowMs, hasLeft }: IncomingRequest): Promise<RenewalSlot> => {
    const slot = await slots.take(client(), { mayBeValid: false, hasLeft }, nowMs());
    if (slot !== null && slot !== "busy") {
      return { kind: "turn", end: (hasFailed) => slot.end(hasFailed, nowMs()) };
    }
    throttleCounts().sessions += 1;
    if (slot === "busy") return { kind: "busy" };
    return { kind: "wait", waitMs: slots.limits.waitMs(client(), nowMs()) };
  };
}

/** Limits the database reads that unverified tokens can cause. Returns whether this request may check its session. */
export function createSessionCheckLimiter(): (inbound: IncomingRequest) => boolean {
  const limits = new ClientLimits(SIGN_IN_LIMIT);
  return ({ client, nowMs }) => {
    if (limits.waitMs(client(), nowMs()) > 0) return false;
    limits.count(client(), nowMs());
    return true;
  };
}

/** Creates a rate limit guard that charges every request `tries` attempts, whether or not the request succeeds. */
function everyRequest(limits: ClientLimits, refuse: Refuse, tries = 1): SynchronousGuard {
  return {
    admit(inbound) {
      const client = inbound.client();
      const nowMs = inbound.nowMs();
      const waitMs = limits.waitMs(client, nowMs, tries);
      if (waitMs > 0) return refuse(waitMs);
      limits.count(client, nowMs, tries);
      return null;
    },
  };
}

export const healthGuard = (): Guard =>
  everyRequest(new ClientLimits(HEALTH_CHECK_LIMIT), refusing("health_checks", asProblem));

export const signInGuard = (): SynchronousGuard =>
  everyRequest(new ClientLimits(SIGN_IN_LIMIT), refusing("sign_ins", asPage));

export const entryPageGuard = (): SynchronousGuard =>
  everyRequest(new ClientLimits(ENTRY_PAGE_LIMIT), refusing("pages", asPage));

/** Shared by all public pages, so that a client gains nothing by alternating between them. */
const publicCpuMs = new ClientLimits(PUBLIC_PAGE_CPU_LIMIT);

export const pageGuard = (costMs: number): SynchronousGuard =>
  everyRequest(publicCpuMs, refusing("pages", asPage), costMs);

/** Like `pageGuard`, with the same allowance, but it refuses with JSON instead of a page. */
export const documentGuard = (costMs: number): Guard =>
  everyRequest(publicCpuMs, refusing("pages", asProblem), costMs);
