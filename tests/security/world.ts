import { createHash } from "node:crypto";

import { type RunningServer, startServer } from "../../lib/local-convex/server.ts";
import { scope } from "../../lib/server/api/response-schemas.ts";
import { createApiKey, createServiceKey, hashApiKey } from "../../lib/server/auth/api-keys.ts";
import { operatorJwks } from "../../lib/server/auth/operator-token.ts";
import { post } from "../../lib/server/backend/backend-fetch.ts";
import { must } from "../../lib/shared/assert.ts";
import { type Backend, BACKEND_ENV, SERVER_SECRET } from "../helpers/backend.ts";
import { combinedFunctionsDir } from "../helpers/functions-folder.ts";
import { customerEvent, deliverToInbox } from "../helpers/inbox.ts";
import { type LocalBackend, localBackend } from "../helpers/local-backend.ts";
import { openSession, signedIn } from "../helpers/signed-in.ts";
import { startTestIssuer, type TestIssuer } from "../helpers/test-issuer.ts";

/** Holdfast's functions behind the engine's HTTP server, with an issuer that signs real tokens. */
export interface SecurityTestBackend {
  readonly url: string;
  readonly issuer: TestIssuer;
  readonly backend: LocalBackend;
  /** The same backend, called directly as the system instead of over HTTP, for the shared test helpers. */
  readonly inside: Backend;
  call(kind: ConvexFunctionKind, path: string, args: object, token?: string): Promise<CallResponse>;
  close(): Promise<void>;
}

export type ConvexFunctionKind = "query" | "mutation" | "action";

/** The engine's HTTP response: a value, a function's error, or a rejection of the request itself. */
export interface CallResponse {
  readonly status: number;
  readonly text: string;
  readonly body: {
    readonly status?: "success" | "error";
    readonly value?: unknown;
    readonly errorData?: { readonly code?: string };
    readonly errorMessage?: string;
    readonly code?: string;
  };
}

export const ADMIN_KEY = "admin-key-of-the-attack-suite-0123456789";

export const OPERATOR_KEY = `hf_op_${"Op".repeat(21)}A`;
export const OPERATOR_KEYS = { serverSecret: SERVER_SECRET, keyHash: hashApiKey(OPERATOR_KEY) };

/** Creates a service key, in the form that a client sends and in the form that the server passes on. */
export async function createServiceCredentials({ inside }: SecurityTestBackend) {
  const { secret, keyHash, prefix } = createServiceKey();
  await inside.mutation("apiKeys:createService", {
    ...OPERATOR_KEYS,
    name: "backend",
    keyHashNew: keyHash,
    prefix,
  });
  return { secret, keys: { serverSecret: SERVER_SECRET, keyHash } };
}

export async function openSecurityTestBackend(): Promise<SecurityTestBackend> {
  const issuer = await startTestIssuer();
  const backend = await localBackend({
    functionsDir: combinedFunctionsDir(),
    env: {
      ...BACKEND_ENV,
      KINDE_ISSUER_URL: issuer.url,
      HOLDFAST_OPERATOR_JWKS: operatorJwks(SERVER_SECRET),
      HOLDFAST_OPERATOR_KEY_HASH: OPERATOR_KEYS.keyHash,
    },
  });
  await backend.engine.settled();
  const options = { host: "127.0.0.1", port: 0, adminKey: ADMIN_KEY };
  const server: RunningServer = await startServer(backend.engine, options);
  const url = `http://127.0.0.1:${server.port}`;
  const inside: Backend = {
    ...backend,
    as: ({ subject, permissions = [] }) => signedIn(backend, { issuer: issuer.url, subject, permissions }),
    setClockMs: (atMs) => backend.clock.setMs(atMs),
    conflictCount: () => backend.engine.counts.conflicts,
  };
  return {
    url,
    issuer,
    backend,
    inside,
    async call(kind, path, args, token) {
      const headers: Record<string, string> = { "content-type": "application/json" };
      if (token !== undefined) headers["authorization"] = `Bearer ${token}`;
      const body = JSON.stringify({ path, args: [args], format: "convex_encoded_json" });
      const { status, text } = await post(`${url}/api/${kind}`, { headers, body }, 30_000);
      return { status, text, body: JSON.parse(text) as CallResponse["body"] };
    },
    async close() {
      await server.close();
      await backend.close();
      await issuer.close();
    },
  };
}

/** A customer that owns one row of every kind, with the ids of those rows. */
export interface Customer {
  readonly accountId: string;
  readonly token: string;
  readonly sessionId: string;
  /** The cookies of the signed-in browser. */
  readonly cookie: string;
  /** The API key. `keys` has the credentials that the server derives from it. */
  readonly secret: string;
  readonly keys: { readonly serverSecret: string; readonly keyHash: string };
  /** The ids, keyed by the name of the argument or path parameter that takes each one. */
  readonly ids: Readonly<Record<string, string>>;
  /** A marker that appears in every text of this customer and of no other. */
  readonly mark: string;
}

let customerCount = 0;

export async function createCustomer({ backend, inside, issuer }: SecurityTestBackend): Promise<Customer> {
  customerCount += 1;
  const mark = `mark${customerCount.toString().padStart(4, "0")}x`;
  const [kindeUserId, customerId] = [`kp_${mark}`, `customer_${mark}`];
  const email = `${mark}@example.org`;
  const accountId = await inside.mutation<string>("signIn:link", { kindeUserId, customerId, email });
  const { secret, keyHash, prefix } = createApiKey();
  const { apiKey } = await inside.mutation<{ apiKey: { id: string } }>("apiKeys:create", {
    ...OPERATOR_KEYS,
    accountId,
    keyHashNew: keyHash,
    prefix,
    name: mark,
    scopes: scope.options,
  });
  const insert = async (table: string, row: object) =>
    (await inside.mutation<[string]>("testRows:insert", { table, row, times: 1 }))[0];
  await insert("limits", limitRow(accountId, inside.nowMs()));
  const reviewId = await insert("reviews", reviewRow(accountId, mark, inside.nowMs()));
  const keys = { serverSecret: SERVER_SECRET, keyHash };
  const act = <Answer>(path: string, args: object) => inside.mutation<Answer>(path, { ...keys, ...args });

  const runner = { steps: 5, stepUnits: 1, stepMs: 30_000, endAs: "completed" };
  const admitted = await act<{ kind: string; job?: { id: string } }>("gate:admit", {
    key: mark,
    units: 50,
    runner,
  });
  const { link } = await act<{ link: { id: string; code: string } }>("links:create", {
    target: `https://example.com/${mark}`,
    title: mark,
  });
  const click = {
    key: createHash("sha256").update(mark).digest("hex").slice(0, 32),
    linkId: link.id,
    accountId,
    atMs: inside.nowMs(),
    served: "target",
    class: "billable",
    rule: "",
    referrer: null,
    agent: null,
  };
  await inside.mutation("clicks:record", {
    serverSecret: SERVER_SECRET,
    linkId: link.id,
    accountId,
    clicks: [click],
  });
  const { reminder } = await act<{ reminder: { id: string } }>("reminders:create", {
    key: mark,
    text: mark,
    dueAtMs: inside.nowMs() + 3_600_000,
  });
  const at = new Date(inside.nowMs()).toISOString();
  const data = { user_id: kindeUserId, customer_id: customerId, note: mark };
  await deliverToInbox(inside, customerEvent("payment_succeeded", `event_${mark}`, at, data));
  await inside.advanceMs(0);
  const own = async (table: string) => {
    const rows = await inside.readAll<{ _id: string; _creationTime: number; accountId?: string }>(table);
    return must(
      rows.find((row) => row.accountId === accountId),
      `no row of ${mark} in ${table}`,
    )._id;
  };
  const eventId = await own("inboxEvents");
  // Replay one event, so that the list of replays has a row that could leak.
  await act("inboxEvents:replay", { id: eventId });
  await inside.advanceMs(0);
  const ids = {
    accountId,
    jobId: must(admitted.job, `not admitted: ${JSON.stringify(admitted)}`).id,
    linkId: link.id,
    entryId: await own("entries"),
    reminderId: reminder.id,
    keyId: apiKey.id,
    apiKeyId: apiKey.id,
    eventId,
    id: eventId,
    reviewId,
    code: link.code,
  };
  const [token, sessionId] = [
    await issuer.sign({ sub: kindeUserId }),
    await openSession(backend, kindeUserId),
  ];
  const cookie = `access_token=${token}; holdfast_session=${sessionId}`;
  return { accountId, token, sessionId, cookie, secret, keys, ids, mark };
}

/** Builds an account's cached limit, as if it had just been read from the provider. */
function limitRow(accountId: string, nowMs: number): object {
  return {
    accountId,
    feature: "tokens",
    limitUnits: 1_000,
    readAtMs: nowMs,
    provider: "kinde",
    planKey: null,
    refreshFence: 0,
    refreshLeaseExpiresAtMs: null,
    refreshFailedAtMs: null,
    refreshFailure: null,
    refreshRequiredAtMs: null,
  };
}

function reviewRow(accountId: string, mark: string, openedAtMs: number): object {
  const decided = { decision: null, decidedBy: null, decidedAtMs: null, note: null };
  return {
    kind: "repeated_failure",
    subject: mark,
    accountId,
    detail: mark,
    late: null,
    status: "open",
    openedAtMs,
    ...decided,
  };
}

const lastRows = new WeakMap<Customer, { timestamp: bigint; rows: string[] }>();

/** Returns every row that refers to the customer or to one of its ids. No other customer may change these rows. */
export async function rowsOf({ backend }: SecurityTestBackend, customer: Customer): Promise<string[]> {
  // Reuse the last result if nothing was committed since, as after most refused requests. Every commit raises the
  // timestamp.
  const { timestamp } = backend.engine;
  const last = lastRows.get(customer);
  if (last?.timestamp === timestamp) return last.rows;
  const names = [customer.accountId, ...Object.values(customer.ids)];
  const rows: string[] = [];
  const { schema } = backend.engine.runtime.modules;
  for (const { tableName } of must(schema, "no schema").tables) {
    for (const row of await backend.readAll(tableName)) {
      const text = JSON.stringify(row, (_key, value: unknown) =>
        typeof value === "bigint" ? `${value}n` : value,
      );
      if (names.some((name) => text.includes(name))) rows.push(`${tableName} ${text}`);
    }
  }
  rows.sort();
  lastRows.set(customer, { timestamp, rows });
  return rows;
}
