import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { HoldfastApiError } from "../../../lib/sdk/errors.ts";
import { HoldWaitQueue, sdkHoldWaits } from "../../../lib/sdk/metering/hold-waits.ts";
import { holdModelCall } from "../../../lib/sdk/metering/hold.ts";

beforeEach(() => void vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] }));
afterEach(() => void vi.useRealTimers().unstubAllEnvs());

const IN_RUN = { parentJobId: "run" };
const HELD = { code: "held_by_running_jobs" };
const RATE = { code: "rate_limited", limitPerMinute: 120, retryAfterMs: 50_000 };

/** Makes a model call that is refused for `refusedMs`, and returns its outcome and the second of each attempt. */
async function call(options: object, problem: object, refusedMs = Infinity, signal?: AbortSignal) {
  const startMs = performance.now();
  const seconds: number[] = [];
  const start = async () => {
    const elapsedMs = performance.now() - startMs;
    seconds.push(Math.round(elapsedMs / 1_000));
    if (elapsedMs < refusedMs)
      throw new HoldfastApiError(problem as never, { status: 429, requestId: null, retryAfterMs: null });
    return { heldUnits: 2, signal: new AbortController().signal } as never;
  };
  const outcome = holdModelCall(
    { client: { start, defer: () => undefined }, ...options },
    {
      modelId: "gpt",
      input: { low: 1, likely: 1, high: 1 },
      output: { wantedTokens: 1, smallestTokens: 1, choices: 1 },
      signal,
    },
  ).then(
    () => "held",
    (error) => error.code ?? error,
  );
  await vi.runAllTimersAsync();
  return { outcome: await outcome, seconds };
}

test.each([
  [30, {}, ""],
  [900, IN_RUN, ""],
  [30, IN_RUN, "1"],
  [5, { ...IN_RUN, maxWaitMs: 5_000 }, ""],
])("a call waits %i seconds with %j and VERCEL=%s", async (last, options, vercel) => {
  vi.stubEnv("VERCEL", vercel);
  const { outcome, seconds } = await call(options, HELD);
  expect([outcome, seconds.at(-1)]).toEqual([HELD.code, last]);
});

test("twenty calls in a run sleep until the job rate allows them, even if another call ends", async () => {
  setTimeout(() => sdkHoldWaits.wake(IN_RUN), 5_000);
  const calls = await Promise.all(Array.from({ length: 20 }, () => call(IN_RUN, RATE, 50_000)));
  for (const each of calls) expect(each).toEqual({ outcome: "held", seconds: [0, 50] });
});

test.each([
  ["outside a run", {}, RATE],
  ["of a paused customer", IN_RUN, { ...RATE, limitPerMinute: 0 }],
])("a call %s does not wait for the job rate", async (_name, options, problem) => {
  expect(await call(options, problem)).toEqual({ outcome: "rate_limited", seconds: [0] });
});

test("a wait for the job rate ends when its caller leaves", async () => {
  const caller = new AbortController();
  setTimeout(() => caller.abort("left"), 1_000);
  expect(await call(IN_RUN, RATE, Infinity, caller.signal)).toEqual({ outcome: "left", seconds: [0] });
});

test.each([{}, IN_RUN])(
  "more calls than the queue's limits can wait one after another: %j",
  async (owner) => {
    const queue = new HoldWaitQueue({ perCustomer: 2, perCustomerInRuns: 2, total: 2 });
    for (let count = 0; count < 5; count++) {
      const results = ["held", "admitted"];
      const result = queue.admit(owner, {
        maxWaitMs: 1_000,
        attempt: async () => results.shift(),
        isHeld: (each) => each === "held",
        isAbandoned: () => false,
      });
      await vi.runAllTimersAsync();
      expect(await result).toBe("admitted");
    }
  },
);
