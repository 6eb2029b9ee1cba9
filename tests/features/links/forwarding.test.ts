// What passes between a route and its Convex function. examples.test.ts runs every route on the real functions.
import { expect, test } from "vitest";
import { hashApiKey } from "../../../lib/server/auth/api-keys.ts";
import { API_KEY, SERVER_SECRET, apiHarness } from "../../lib/server/helpers/api.ts";
import { ACCOUNT_ID, apiKey, job, JOB_ID, limit, REVIEW_ID } from "../../lib/server/helpers/samples.ts";

const api = await apiHarness();

test.each([
  ["/jobs?status=running&limit=2", "gate:listJobs", { status: "running", limit: 2, cursor: null }],
  ["/jobs/estimates?kind=default", "gate:estimates", { kind: "default" }],
  ["/customers?limit=2", "customers:list", { limit: 2, afterMs: expect.any(Number) }],
  ["/links?limit=2", "links:list", { limit: 2 }],
  ["/reminders?status=waiting", "reminders:list", { status: "waiting" }],
  ["/events?cursor=next", "inboxEvents:list", { limit: 50, cursor: "next" }],
  ["/ops/events?status=dead", "inboxEvents:listAll", { status: "dead" }],
  ["/ops/reviews?status=decided", "reviews:list", { status: "decided" }],
  ["/ops/audit-log?since=1970-01-01T00:00:01Z", "ops:auditLog", { sinceMs: 1_000 }],
  [`/ops/evidence?accountId=${ACCOUNT_ID}`, "evidence:list", { accountId: ACCOUNT_ID }],
  ["/ops/alerts?status=given_up", "alerts:list", { status: "given_up" }],
])("GET %s makes one call to %s, with its filters and credentials", async (url, path, args) => {
  api.convex.on(path, { value: { customers: [], links: [], entries: [], cursor: null } });
  const { status, headers } = await api.call(url);
  expect([status, headers.get("content-type"), headers.get("cache-control")]).toEqual([
    200,
    "application/json",
    "no-store",
  ]);
  expect(api.convex.calls).toMatchObject([
    { path, args: { ...args, serverSecret: SERVER_SECRET, keyHash: hashApiKey(API_KEY) } },
  ]);
});

test("an admission that repeats its key answers 200 instead of 201", async () => {
  api.convex.on("gate:admit", { value: { kind: "admitted", job, replayed: true, limit } });
  const answer = await api.call("/jobs", { method: "POST", body: { key: "job-1", units: 1000 } });
  expect(answer.status).toBe(200);
  expect(answer.json).toEqual({ job, replayed: true, limit });
});

test("a capped charge is a 200 with capped: true", async () => {
  const capped = { ...job, status: "capped", usedUnits: 1000 };
  api.convex.on("gate:charge", {
    value: { kind: "charged", job: capped, chargedUnits: 5, capped: true, replayed: false },
  });
  const body = { step: 1, units: 80, fence: 1 };
  const answer = await api.call(`/jobs/${JOB_ID}/charge`, { method: "POST", body });
  expect(answer.status).toBe(200);
  expect(answer.json).toMatchObject({ capped: true, chargedUnits: 5, job: { status: "capped" } });
});

test("a new key is answered in full once, and only its hash and prefix reach Convex", async () => {
  api.convex.on("apiKeys:create", { value: { kind: "created", apiKey } });
  const { json } = await api.call(`/accounts/${ACCOUNT_ID}/keys`, { method: "POST", body: {} });
  expect(json.secret).toMatch(/^hf_live_[\w-]{43}$/);
  const [call] = api.convex.calls;
  expect(call?.args.keyHashNew).toBe(hashApiKey(json.secret));
  expect(call?.args.prefix).toBe(json.secret.slice(0, 12));
  expect(JSON.stringify(call)).not.toContain(json.secret);
});

test("a preview that would be refused answers 200 with the refusal", async () => {
  const refusal = { code: "rate_limited", limitPerMinute: 120, retryAfterMs: 900 };
  api.convex.on("gate:preview", { value: { kind: "would_refuse", refusal } });
  const answer = await api.call("/jobs/preview", { method: "POST", body: { units: 5 } });
  expect(answer.status).toBe(200);
  expect(answer.json).toEqual({ kind: "would_refuse", refusal });
});

test("a decision that the numbers do not allow is a 409 with its reason", async () => {
  const refused = { kind: "refused", code: "numbers_changed", message: "the ledger has 12 by now" };
  api.convex.on("reviews:decide", { value: refused });
  const body = { decision: "write_off" };
  const answer = await api.call(`/ops/reviews/${REVIEW_ID}/decide`, { method: "POST", body });
  expect(answer.status).toBe(409);
  expect(answer.json).toMatchObject({ code: "review_conflict", reason: "numbers_changed" });
});
