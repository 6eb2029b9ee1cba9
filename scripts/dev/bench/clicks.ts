// `node scripts/dev/bench/clicks.ts`: the cost of a cycle's clicks by link, and of a small refund, as a customer's
// clicks grow. The requests use the HTTP API of an engine in this process, which enforces Convex's limits.
import assert from "node:assert/strict";
import { ManualClock } from "../../../lib/local-convex/clock.ts";
import { CLICKS_PER_BATCH_MAX } from "../../../lib/rules/links/click.ts";
import { createCall } from "../../../lib/sdk/api.ts";
import { MINUTE_MS } from "../../../lib/shared/durations.ts";
import { startInstance } from "../../../lib/testing/instance.ts";
import { runCommand } from "../../support/cli.ts";
import { RESULT_OPTIONS } from "../../support/results.ts";
import { rounded } from "../../support/statistics.ts";
import { withTempFolder } from "../../support/temp/engine.ts";
import { countCosts } from "./cost-counter.ts";
import { reportBench } from "./results.ts";

const LINKS = 1_000;
const SIZES = [10_000, 100_000];
const REFUNDED_CLICKS = 10;
const USAGE = "node scripts/dev/bench/clicks.ts [options]: measures a summary of clicks and a small refund";

await runCommand("clicks", USAGE, RESULT_OPTIONS, async (options) => {
  const figures: Record<string, object> = {};
  for (const clicks of SIZES) {
    figures[`${clicks.toLocaleString("en")} clicks`] = await withTempFolder(async (folder) => {
      const cleanups: (() => unknown)[] = [];
      try {
        return await benchSize(folder, clicks, cleanups);
      } finally {
        for (const cleanup of cleanups.toReversed()) await cleanup();
      }
    });
  }
  reportBench("clicks", figures, options);
  return 0;
});

async function benchSize(folder: string, clicks: number, cleanups: (() => unknown)[]): Promise<object> {
  const clock = new ManualClock(Date.UTC(2026, 0, 1));
  const { engine, baseUrl, operatorKey, serverSecret } = await startInstance(folder, clock, {}, cleanups);
  const operator = createCall({ baseUrl, apiKey: operatorKey });
  const service = createCall({
    baseUrl,
    apiKey: (await operator("createServiceKey", { name: "bench" })).secret,
  });
  const customer = "bench";
  await service("putCustomer", { externalId: customer });
  let keys = 0;
  const addLink = async (count: number): Promise<string> => {
    const linkId = (await service("createLink", { customer, target: "https://example.com/" })).link.id;
    const click = {
      linkId,
      accountId: "",
      atMs: clock.nowMs(),
      served: "target",
      class: "billable",
      rule: "",
    };
    const batch = Array.from({ length: count }, () => {
      return { ...click, key: (keys++).toString(16).padStart(32, "0"), referrer: null, agent: "Mozilla/5.0" };
    });
    await engine.mutation("clicks:record", { serverSecret, linkId, accountId: "", clicks: batch });
    return linkId;
  };
  const measure = async (request: () => Promise<void>): Promise<object> => {
    const startMs = performance.now();
    const costs = [...(await countCosts(engine.runtime, request)).values()];
    return {
      ms: rounded(performance.now() - startMs),
      "function calls": costs.reduce((sum, { calls }) => sum + calls, 0),
      "KB read and written": rounded(costs.reduce((sum, { movedBytes }) => sum + movedBytes, 0) / 1_000),
    };
  };
  assert(clicks / LINKS <= CLICKS_PER_BATCH_MAX);
  for (let link = 0; link < LINKS; link += 1) await addLink(clicks / LINKS);
  clock.setMs(clock.nowMs() + 2 * MINUTE_MS);
  await engine.settled();
  const summarize = async (): Promise<void> => {
    const summary = await service("getUsageSummary", { customer, feature: "clicks", groupBy: "link" });
    assert.equal(summary.totalUnits, clicks);
    assert(summary.groups.every(({ units }) => units === clicks / LINKS));
  };
  const reads = { "first read": await measure(summarize), "repeated read": await measure(summarize) };
  const linkId = await addLink(REFUNDED_CLICKS);
  const refund = await measure(async () => {
    assert.equal((await service("refundUsage", { customer, linkId })).refund.units, REFUNDED_CLICKS);
  });
  return { ...reads, [`refund of ${REFUNDED_CLICKS}`]: refund };
}
