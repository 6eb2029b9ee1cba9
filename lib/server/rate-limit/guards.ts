import { SECOND_MS } from "../../shared/durations.ts";
import { problemResponse } from "../api/answers.ts";
import { withBodyRead } from "../http/buffered-request.ts";
import type { RenewalTurn } from "../auth/browser-token.ts";
import {
  ClientLimits,
  ENTRY_PAGES,
  FAILED_KEYS,
  FAILED_OPERATOR_SIGN_INS,
  FAILED_SESSIONS,
  HEALTH_CHECKS,
  PUBLIC_CPU_MS,
  REFUSED_WEBHOOKS,
  SIGN_INS,
  UNKNOWN_CODES,
} from "./client-limits.ts";
import { ClientTurns, type Taken } from "./client-slots.ts";
import { type GuardName, heldBackCounts } from "./throttle-counts.ts";
import type { PlainRequest, PlainResponse } from "../http/messages.ts";
import { noticePage } from "../http/notice-page.ts";
import { PAGES } from "../redirect/pages.ts";
import type { KeyOwners } from "../auth/key-owners.ts";
import { KnownCredentials, type ShownCredential, shownBy } from "../auth/credential.ts";

/** A request at the door. `client` gives `clientOf`; instants are of a clock that does not go back. */
export interface Visit {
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

/** The right to be looked at. */
export interface Pass {
  /** What the handler is given. */
  readonly request: PlainRequest;
  /** Is told once how it was answered. What it gives is sent in place of that answer. */
  readonly answered: (status: number) => PlainResponse | null;
}

/** What becomes of a request: a pass, the answer to one that has to wait, or null when nobody keeps an eye on it. */
export type Admission = Pass | PlainResponse | null;

/** What keeps one client from asking without end where no sign-in is needed. */
export interface Guard {
  admit(visit: Visit): Admission | Promise<Admission>;
}

/** A guard that never queues a request. */
export interface SyncGuard extends Guard {
  admit(visit: Visit): PlainResponse | null;
}

export interface KeyGuard extends Guard {
  /** `customer` is whom a service key acts for, if not the one in Holdfast-Customer. */
  admit(visit: Visit, customer?: string | null): Admission | Promise<Admission>;
}

type Refuse = (waitMs: number) => PlainResponse;

/** `answer`, counted as what that guard held back. */
function refusing<Args extends unknown[]>(name: GuardName, answer: (...args: Args) => PlainResponse) {
  return (...args: Args): PlainResponse => {
    heldBackCounts()[name] += 1;
    return answer(...args);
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

interface TurnRules {
  readonly turns: ClientTurns;
  readonly refuse: Refuse;
  /** The answer to whose turn did not come in time. */
  readonly putOff: () => PlainResponse;
  /** Whether the request shows something that may prove good, whatever others of the client did. */
  readonly mayProve: boolean;
  readonly isFailure: (status: number) => boolean;
}

/** Lets a request through when it is its turn. A failure beyond the client's tries is answered as a refusal. */
function inTurn(visit: Visit, rules: TurnRules): Admission | Promise<Admission> {
  const { turns, refuse, putOff, mayProve, isFailure } = rules;
  const { request, hasLeft } = visit;
  const client = visit.client();
  const refusal = () => refuse(turns.limits.waitMs(client, visit.nowMs()));
  const passOf = (turn: Taken): Admission => {
    if (turn === null) return refusal();
    if (turn === "busy") return putOff();
    const answered = (status: number) => {
      const hasFailed = isFailure(status);
      turn.end(hasFailed, visit.nowMs());
      return hasFailed && turn.isBeyond ? refusal() : null;
    };
    return { request, answered };
  };
  const taken = turns.take(client, { mayProve, hasLeft }, visit.nowMs());
  return taken instanceof Promise ? taken.then(passOf) : passOf(taken);
}

/**
 * For routes that take an API key or a session: a client that shows wrong ones waits. A wrong operator key is
 * `forbidden`, as a customer's key is there, so both answers count. What was good lately passes at once, what was wrong
 * lately is refused without being looked at; of the rest a client without a try has a few looked at at a time, so that
 * a good key is answered whatever others do at its address. No byte of a body is read until its key is verified.
 */
export function keyGuard(ownerOf: KeyOwners): KeyGuard {
  const known = new KnownCredentials();
  const kinds = {
    key: {
      turns: new ClientTurns(FAILED_KEYS),
      refuse: refusing("keys", asProblem),
      putOff: refusing("keys", busyProblem),
    },
    session: {
      turns: new ClientTurns(FAILED_SESSIONS),
      refuse: refusing("sessions", asProblem),
      putOff: refusing("sessions", busyProblem),
    },
  };
  /** Without a `turn`, the credential was valid recently. */
  const passOf = (visit: Visit, shown: ShownCredential, customer: string | null, turn?: Pass): Pass => {
    const { request, client, nowMs } = visit;
    const verify = async (): Promise<void> => {
      const accountId = await ownerOf(shown.hash, request);
      known.note(shown, 200);
      // The turn ends here, so that a slow upload or model call does not delay the client's other requests.
      turn?.answered(200);
      turn = undefined;
      visit.assignBody?.(accountId ?? `${shown.hash} ${client()} ${customer}`);
    };
    return {
      request: request.body === null ? request : { ...request, body: bodyAfter(verify, request.body) },
      answered(status) {
        const isWrong = known.note(shown, status) === "wrong";
        if (turn !== undefined) return turn.answered(status);
        if (isWrong) kinds[shown.kind].turns.limits.count(client(), nowMs());
        return null;
      },
    };
  };
  return {
    admit(visit, customer) {
      // What a path takes is answered without a look at the key: it proves nothing and costs nothing.
      if (visit.request.method === "OPTIONS") return null;
      const shown = shownBy(visit.request);
      const kind = kinds[shown?.kind ?? "key"];
      const isFailure = (status: number) => status === 401 || (status === 403 && shown?.kind !== "session");
      if (shown === null) return inTurn(visit, { ...kind, isFailure, mayProve: false });
      const named = visit.request.headers.get("holdfast-customer") ?? customer ?? null;
      if (known.isGood(shown)) return passOf(visit, shown, named);
      return Promise.resolve(inTurn(visit, { ...kind, isFailure, mayProve: !known.isWrong(shown) })).then(
        (turn) => (turn === null || "status" in turn ? turn : passOf(visit, shown, named, turn)),
      );
    },
  };
}

/** Declared once, because a generator function that is created per request allocates its own prototype. */
async function* bodyAfter(
  verify: () => Promise<void>,
  body: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  await verify();
  yield* body;
}

/**
 * For the webhook endpoint: bodies that the tenant did not sign, and those that cannot be judged now (503). Each body is
 * whole before its turn comes, and is looked at also when the client has no try left: who signs is the provider,
 * whoever else sends from its address.
 */
export function webhookGuard(bodyBytesMax: number): Guard {
  return bodyGuard(bodyBytesMax, {
    turns: new ClientTurns(REFUSED_WEBHOOKS),
    refuse: refusing("webhooks", asProblem),
    putOff: refusing("webhooks", busyProblem),
    mayProve: true,
    isFailure: (status) => (status >= 400 && status < 500) || status === 503,
  });
}

/** For the operator's sign-in form. The right key is accepted even while others at the same address send wrong ones. */
export function operatorSignInGuard(bodyBytesMax: number): Guard {
  return bodyGuard(bodyBytesMax, {
    turns: new ClientTurns(FAILED_OPERATOR_SIGN_INS),
    refuse: refusing("sign_ins", asProblem),
    putOff: refusing("sign_ins", busyProblem),
    mayProve: true,
    isFailure: (status) => status === 401 || status === 403,
  });
}

/** Reads the body first, so that a slow client does not occupy a turn. */
function bodyGuard(bodyBytesMax: number, rules: TurnRules): Guard {
  return {
    async admit(visit) {
      const request = await withBodyRead(visit.request, bodyBytesMax);
      return await inTurn({ ...visit, request }, rules);
    },
  };
}

/**
 * For short links: codes that nobody has. A link that `isKept` knows of is served to everybody at any time, and any other
 * is found in its turn, whoever scans codes from the same address.
 */
export function codeGuard(isKept: (code: string) => boolean): Guard {
  const rules: TurnRules = {
    turns: new ClientTurns(UNKNOWN_CODES),
    refuse: refusing("codes", asPage),
    putOff: refusing("codes", () => PAGES.unavailable),
    mayProve: true,
    isFailure: (status) => status === 404,
  };
  return { admit: (visit) => (isKept(visit.pathname.slice(1)) ? null : inTurn(visit, rules)) };
}

/** For renewals of sessions, each of which asks the provider: those that bring no new token count. */
export function renewalTurns() {
  const turns = new ClientTurns(FAILED_SESSIONS);
  return async ({ client, nowMs, hasLeft }: Visit): Promise<RenewalTurn> => {
    const turn = await turns.take(client(), { mayProve: false, hasLeft }, nowMs());
    if (turn !== null && turn !== "busy") {
      return { kind: "turn", end: (hasFailed) => turn.end(hasFailed, nowMs()) };
    }
    heldBackCounts().sessions += 1;
    if (turn === "busy") return { kind: "busy" };
    return { kind: "wait", waitMs: turns.limits.waitMs(client(), nowMs()) };
  };
}

/** Counts every request as `tries`, whatever its response. */
function everyRequest(limits: ClientLimits, refuse: Refuse, tries = 1): SyncGuard {
  return {
    admit(visit) {
      const client = visit.client();
      const nowMs = visit.nowMs();
      const waitMs = limits.waitMs(client, nowMs, tries);
      if (waitMs > 0) return refuse(waitMs);
      limits.count(client, nowMs, tries);
      return null;
    },
  };
}

export const healthGuard = (): Guard =>
  everyRequest(new ClientLimits(HEALTH_CHECKS), refusing("health_checks", asProblem));

export const signInGuard = (): SyncGuard =>
  everyRequest(new ClientLimits(SIGN_INS), refusing("sign_ins", asPage));

export const entryPageGuard = (): SyncGuard =>
  everyRequest(new ClientLimits(ENTRY_PAGES), refusing("pages", asPage));

/** Shared by all public pages, so that a client gains nothing by alternating between them. */
const publicCpuMs = new ClientLimits(PUBLIC_CPU_MS);

export const pageGuard = (costMs: number): SyncGuard =>
  everyRequest(publicCpuMs, refusing("pages", asPage), costMs);

/** The same allowance, for a caller that expects JSON. */
export const documentGuard = (costMs: number): Guard =>
  everyRequest(publicCpuMs, refusing("pages", asProblem), costMs);
