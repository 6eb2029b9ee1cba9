import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Holdfast, type HoldfastOptions } from "../../../lib/sdk/index.ts";
import { type Fetch, sleep } from "../../../lib/sdk/transport.ts";

beforeEach(() => void vi.useFakeTimers({ now: Date.UTC(2026, 0, 1) }));
afterEach(() => void vi.useRealTimers());

function setUp(options: Partial<HoldfastOptions> = {}) {
  const fetch = vi.fn<Fetch>(async () => Response.json({}));
  return {
    fetch,
    client: new Holdfast({ baseUrl: "http://localhost", apiKey: "hf_test", fetch, ...options }),
  };
}

const rateLimited = (retryAfter: string): Response =>
  Response.json(
    { code: "rate_limited", detail: "Too many." },
    { status: 429, headers: { "retry-after": retryAfter } },
  );
const hang: Fetch = (_url, { signal }) =>
  new Promise((_resolve, reject) => signal.addEventListener("abort", () => reject(signal.reason)));

test.each(["2", "Thu, 01 Jan 2026 00:00:02 GMT"])(
  "waits for Retry-After: %s and repeats the same body",
  async (header) => {
    const { client, fetch } = setUp();
    fetch.mockResolvedValueOnce(rateLimited(header));
    const result = client.call("startJob", { key: "k", units: 1 });
    await vi.advanceTimersByTimeAsync(1_999);
    expect(fetch).toHaveBeenCalledTimes(1);
    await vi.advanceTimersByTimeAsync(300);
    await result;
    expect(fetch.mock.calls.map(([, { body }]) => body)).toEqual(Array(2).fill('{"key":"k","units":1}'));
  },
);

test("throws at once when Retry-After exceeds the retry time", async () => {
  const { client, fetch } = setUp();
  fetch.mockResolvedValueOnce(rateLimited("60"));
  await expect(client.usage.get()).rejects.toMatchObject({ code: "rate_limited", retryAfterMs: 60_000 });
});

test("retries a timeout, then gives up", async () => {
  const { client, fetch } = setUp();
  fetch.mockImplementation(hang);
  const result = client.usage.get().catch((error: unknown) => error);
  await vi.runAllTimersAsync();
  expect(await result).toMatchObject({ code: "connection_failed", reason: "ETIMEDOUT" });
  expect(fetch).toHaveBeenCalledTimes(2);
});

test("rejects with the reason of the caller's signal", async () => {
  const abort = new AbortController();
  const result = setUp({ fetch: hang }).client.usage.get({ signal: abort.signal });
  abort.abort("stop");
  await expect(result).rejects.toBe("stop");
});

test.each([408, 504])("does not repeat a write that has no idempotency key after %i", async (status) => {
  const { client, fetch } = setUp();
  fetch.mockResolvedValueOnce(new Response("Timeout", { status }));
  await expect(client.links.create({ target: "https://example.com" })).rejects.toMatchObject({
    reason: `HTTP ${status}`,
  });
  expect(fetch).toHaveBeenCalledTimes(1);
});

test.each([false, true])("repeats each request of a job after a 408, with failOpen: %s", async (failOpen) => {
  const { client, fetch } = setUp();
  const job = { id: "j", status: "running", leaseMs: 9_000, heldUnits: 5, usedUnits: 0, overCapUnits: 0 };
  const settled = { ...job, status: "completed", usedUnits: 5 };
  fetch.mockImplementation(async (url) =>
    fetch.mock.calls.length % 2 === 1
      ? new Response(null, { status: 408 })
      : Response.json({ job: url.endsWith("settle") ? settled : job }),
  );
  const result = client.run({ units: 5, failOpen }, async (running) => {
    await sleep(4_000);
    running.report(5);
  });
  await Promise.all([result, vi.runAllTimersAsync()]);
  const steps = fetch.mock.calls.map(([url]) => url.split("/").at(-1));
  expect(steps).toEqual(["jobs", "jobs", "heartbeat", "heartbeat", "settle", "settle"]);
});

test("queues fail-open usage while the server answers 408, and records it afterwards", async () => {
  const { client, fetch } = setUp();
  fetch.mockImplementation(async () => new Response(null, { status: 408 }));
  const result = client.events.record([{ key: "k", units: 1 }], { failOpen: true });
  await Promise.all([result, vi.advanceTimersByTimeAsync(20_000)]);
  expect(await result).toMatchObject({ results: [{ status: "queued" }] });
  fetch.mockReset().mockImplementation(async () => Response.json({ results: [{ status: "recorded" }] }));
  await vi.runAllTimersAsync();
  expect(fetch.mock.calls.map(([url]) => url)).toEqual(["http://localhost/api/v1/usage/events"]);
});

test.each([
  [504, "changePlan", { plan: "pro" }, 1],
  [504, "changePlan", { plan: "pro", dryRun: true }, 2],
  [429, "changePlan", { plan: "pro" }, 2],
  [504, "editSubscription", { seats: 9 }, 2],
  [504, "attach", { plan: "pro" }, 1],
  [504, "attach", { pack: "small" }, 2],
] as const)("after status %i, %s with %j is sent %i times", async (status, method, fields, count) => {
  const { client, fetch } = setUp();
  fetch.mockResolvedValueOnce(Response.json({ code: "some_code", detail: "Why" }, { status }));
  const result = Promise.allSettled([client.billing[method]("acme", fields as never)]);
  await vi.runAllTimersAsync();
  expect([(await result)[0].status, fetch.mock.calls.length]).toEqual([
    count === 1 ? "rejected" : "fulfilled",
    count,
  ]);
});

test.each([200, 301, 404])("rejects an HTML response with status %i", async (status) => {
  const { client } = setUp({ fetch: async () => new Response("<html>", { status }) });
  await expect(client.usage.get()).rejects.toMatchObject({ code: "unexpected_response" });
});

test.each(["http://localhost/", " http://localhost\n", "http://localhost/api/v1/"])(
  "accepts the base URL %j",
  async (baseUrl) => {
    const { client, fetch } = setUp({ baseUrl });
    await client.usage.get();
    expect(fetch.mock.calls[0]?.[0]).toBe("http://localhost/api/v1/usage");
  },
);

test.each([
  ["baseUrl", undefined],
  ["baseUrl", "localhost:3000"],
  ["apiKey", undefined],
  ["apiKey", "hf_a\nb"],
])("names the invalid option %s: %j", (name, value) => {
  expect(() => setUp({ [name]: value })).toThrow(name);
});

test.each(["", ".."])("rejects the id %j, which would address another route", async (id) => {
  await expect(setUp().client.links.get(id)).rejects.toThrow(TypeError);
});

test.each([Number.NaN, Infinity, -Infinity])("sends no request that contains %d", async (value) => {
  const { client, fetch } = setUp();
  await expect(client.customers.upsert("a", { limits: { tokens: value } })).rejects.toThrow(/^tokens /);
  await expect(client.events.record([{ key: "k", units: value }])).rejects.toThrow(/^units /);
  await expect(client.jobs.list({ limit: value })).rejects.toThrow(/^limit /);
  await expect(client.start({ units: value, failOpen: true })).rejects.toThrow(RangeError);
  await expect(client.links.update("a", { expiresAtMs: new Date(value) as never })).rejects.toThrow(
    RangeError,
  );
  expect(fetch).not.toHaveBeenCalled();
});

test("aborts a job on the local clock when no heartbeat gets through", async () => {
  const { client, fetch } = setUp();
  const admitted = { job: { id: "j", status: "running", leaseMs: 10_000, usedUnits: 0 } };
  fetch.mockImplementation(hang).mockResolvedValueOnce(Response.json(admitted));
  const job = await client.start({ units: 1 });
  await vi.advanceTimersByTimeAsync(9_999);
  expect(job.signal.aborted).toBe(false);
  await vi.advanceTimersByTimeAsync(1);
  expect(job.signal.reason).toMatchObject({ code: "lease_lost" });
  expect(vi.getTimerCount()).toBe(0);
});

const textResponse = (text: Response["text"]) => ({ status: 200, headers: new Headers(), text });

test.each<[string, Fetch, { calls: number; error?: string }]>([
  ["fetch rejects", () => Promise.reject(new TypeError("fetch failed")), { calls: 1 }],
  [
    "the body is cut off",
    async () => textResponse(() => Promise.reject(new TypeError("terminated"))),
    { calls: 1 },
  ],
  [
    "the SDK itself throws",
    async () => ({ ...textResponse(async () => "{}"), headers: null! }),
    { calls: 0, error: "TypeError" },
  ],
])(
  "failOpen runs the work only after a failure of the network: %s",
  async (_name, fetch, { calls, error }) => {
    const { client } = setUp({ fetch, retryForMs: 0 });
    const work = vi.fn<() => void>();
    const thrown = await client.run({ units: 1, failOpen: true }, work).then(
      () => undefined,
      ({ name }: Error) => name,
    );
    expect([work.mock.calls.length, thrown]).toEqual([calls, error]);
  },
);
