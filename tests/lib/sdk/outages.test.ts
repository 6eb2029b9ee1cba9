import { afterAll, afterEach, expect, test, vi } from "vitest";
import { Holdfast, type HoldfastOptions } from "../../../lib/sdk/index.ts";
import { startProxiedHoldfast } from "./holdfast-server.ts";

const holdfast = await startProxiedHoldfast();
afterAll(() => holdfast.close());
afterEach(() => void vi.useRealTimers());

/**
 * Creates a client on a virtual clock, whose responses come from `respond`. If `respond` returns null, the request
 * hangs.
 */
function scripted(respond: (url: string) => Response | null, options: Partial<HoldfastOptions> = {}) {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  const client = new Holdfast({
    baseUrl: holdfast.baseUrl,
    apiKey: "key",
    fetch: async (url, { signal }) =>
      respond(url) ??
      (await new Promise<never>((_, reject) =>
        signal.addEventListener("abort", () => reject(signal.reason)),
      )),
    ...options,
  });
  /** Runs a fail-open job. Returns how long its work waited to start, or the error code if the job was refused. */
  return async (): Promise<number | string> => {
    const startMs = performance.now();
    const outcome = client
      .run({ units: 1, failOpen: true }, () => performance.now() - startMs)
      .catch(({ code }) => code);
    await vi.runAllTimersAsync();
    await vi.advanceTimersByTimeAsync(1_000);
    return await outcome;
  };
}

test("fail-open work waits 3 seconds, and not at all while the health check fails too", async () => {
  let isHealthy = true;
  const run = scripted((url) => (isHealthy && url.endsWith("/api/health") ? Response.json({}) : null));
  expect([await run(), await run()]).toEqual([3_000, 3_000]);
  isHealthy = false;
  expect([await run(), await run()]).toEqual([3_000, 0]);
  await vi.advanceTimersByTimeAsync(10_000);
  expect(await run()).toBe(3_000);
  isHealthy = true;
  expect([await run(), await run()]).toEqual([0, 3_000]);
});

test("a caller's own timeout replaces the deadline", async () => {
  expect(await scripted(() => null, { timeoutMs: 8_000, retryForMs: 0 })()).toBe(8_000);
});

test("a refusal does not fail open when its retry gets no response", async () => {
  const responses = [Response.json({ code: "rate_limited", detail: "" }, { status: 429 })];
  expect(await scripted(() => responses.pop() ?? null)()).toBe("rate_limited");
});

test("a rate limit is retried past the deadline, as without failOpen", async () => {
  const responses = [
    Response.json({ code: "rate_limited", detail: "" }, { status: 429, headers: { "retry-after": "4" } }),
    Response.json({ code: "limit_reached", detail: "" }, { status: 402 }),
  ];
  expect(await scripted(() => responses.shift() ?? null)()).toBe("limit_reached");
});

test("fail-open events are recorded after the outage, and a rejected event goes to onError", async () => {
  const { client, customer, balance, errors } = await holdfast.createCustomer(100, { retryForMs: 0 });
  const events = [
    { key: "a", units: 5 },
    { key: "b", units: 1, feature: "unknown" },
  ];
  const options = { customer, failOpen: true };
  const { results } = await holdfast.whileDown(() => client.events.record(events, options));
  expect(results).toEqual([{ status: "queued" }, { status: "queued" }]);
  await client.flush();
  expect(await balance()).toEqual({ used: 5, held: 0 });
  expect(errors).toMatchObject([{ code: "usage_not_recorded" }]);
  await expect(client.events.record([{ key: "c", units: 1, enforce: true }], options)).rejects.toThrow(
    TypeError,
  );
});

test("a fail-open job bills the customer that it started for, although the caller reuses its options", async () => {
  const { client, customer, balance } = await holdfast.createCustomer(100, { retryForMs: 0 });
  const options = { customer, units: 5, failOpen: true };
  const job = await holdfast.whileDown(() => client.start(options));
  options.customer = "other";
  job.report(5);
  await job.settle("completed");
  await client.flush();
  expect(await balance()).toEqual({ used: 5, held: 0 });
});

test("stale entitlements are returned only on request, for the same customer, and not after its deletion", async () => {
  const { client, customer } = await holdfast.createCustomer(100, { retryForMs: 0 });
  const get = (params: object = {}) =>
    client.entitlements.get({ customer, allowStale: true, ...params }).catch(({ code }) => code);
  const fresh = await get();
  expect(
    await holdfast.whileDown(() =>
      Promise.all([get(), get({ allowStale: false }), get({ customer: "other" })]),
    ),
  ).toEqual([{ ...fresh, stale: true }, "connection_failed", "connection_failed"]);
  await client.customers.delete(customer);
  expect(await get({ allowStale: false })).toBe("not_found");
  expect(await holdfast.whileDown(get)).toBe("connection_failed");
});
