// A grant is shared by the jobs of every cycle and cap window, and pays once.
import { expect, test } from "vitest";
import { DAY_MS, HOUR_MS } from "../../../lib/shared/durations.ts";
import { openPricedProduct } from "../../helpers/pricing.ts";
import { countDocumentsRead } from "../links/clicking.ts";

const priced = { currency: "USD", prices: { tokens: "0.05" } };
const limitOf = (tokens: number | null) => ({ limits: { tokens } });
const memberCap = { caps: [{ key: "member", units: 1000, per: "cycle", by: "member", counts: "plan" }] };
const as = (member: string) => ({ metadata: { member } });

/** Opens the product an hour before the customer's first cycle ends. */
async function open(plan: object, customer: object = {}) {
  const product = await openPricedProduct(plan, customer);
  await product.jumpTo("2026-11-10T11:00Z");
  return {
    ...product,
    keep: (units: number, fields = {}) => product.hold(units, { keepForMs: DAY_MS, ...fields }),
    endCycle: () => product.jumpTo("2026-11-10T13:00Z"),
    /** Returns the usage, after checking that its figures add up to the available units. */
    async usage(this: void) {
      const usage = await product.usage();
      const { limit, usedUnits, heldUnits, prepaidUnits, setAsideUnits = 0, freeUnits } = usage;
      expect(limit.limitUnits - usedUnits - heldUnits + prepaidUnits - setAsideUnits).toBe(freeUnits);
      return usage;
    },
  };
}

test.each([
  ["a limit", limitOf(500), {}],
  [
    "included units",
    { ...limitOf(null), ...priced, included: { tokens: 500 } },
    { maxOverage: { tokens: 0 } },
  ],
])("with %s, the next cycle leaves a job the pack that it needs", async (_what, plan, customer) => {
  const { grant, keep, use, hold, settle, endCycle, usage, acme } = await open(plan, customer);
  await grant("pack", 500);
  const job = await keep(500);
  await use(500);
  await endCycle();
  expect(await usage()).toMatchObject({
    freeUnits: 500,
    remainingUnits: 1000,
    prepaidUnits: 500,
    grants: [{ freeUnits: 500 }],
  });
  expect(await hold(1000)).toMatchObject({
    code: "held_by_running_jobs",
    setAsideUnits: 500,
    detail: expect.stringContaining("500 are set aside"),
  });
  await use(500);
  await settle(job, 500);
  expect(await usage()).toMatchObject({ freeUnits: 0, prepaidUnits: 0 });
  expect(Number((await acme("GET /usage/statement")).total)).toBe(0);
});

test.each(["uses less", "expires"])("the pack is available again when the job %s", async (how) => {
  const { grant, keep, use, settle, endCycle, usage, jumpTo } = await open(limitOf(500));
  await grant("pack", 500);
  const job = await keep(500);
  await use(500);
  await endCycle();
  await (how === "expires" ? jumpTo("2026-11-12") : settle(job, 200));
  expect(await usage()).toMatchObject({ freeUnits: how === "expires" ? 1000 : 800 });
});

test("a debt is taken from the limit once, and not from every member's cap", async () => {
  const { grant, keep, use, hold, settle, endCycle, usage, jumpTo } = await open({
    ...limitOf(3000),
    ...priced,
    ...memberCap,
  });
  for (const member of ["a", "b"]) await use(1000, as(member));
  await grant("pack", 1000);
  const job = await keep(2000, as("c"));
  await endCycle();
  await use(1000, as("a"));
  await settle(job, 2000);
  await jumpTo("2026-11-20");
  expect(await usage()).toMatchObject({ freeUnits: 2000, setAsideUnits: 1000 });
  expect(await hold(1000, as("b"))).toMatchObject({ job: { heldUnits: 1000 } });
});

test("nothing stays set aside for a job that a pack paid", async () => {
  const { event, grant, keep, use, settle, endCycle, usage } = await open({
    ...limitOf(1000),
    ...priced,
  });
  await event(1500);
  await grant("pack", 1000);
  const job = await keep(500);
  await endCycle();
  await settle(job, 500);
  await use(500);
  expect(await usage()).toMatchObject({ freeUnits: 1000 });
});

test.each([
  ["releases its hold", 0, null, 1000],
  ["uses a part of the pack's units", 1200, null, 800],
  ["uses all", 1500, null, 500],
  ["is refunded", 1500, "job", 1000],
  ["uses all, and the new cycle's usage is refunded", 1500, "usage", 1000],
])("the limit stands in for a spent pack: the job %s", async (_what, usedUnits, refunded, freeUnits) => {
  const { grant, keep, use, hold, settle, endCycle, usage, acme } = await open({
    ...limitOf(1000),
    ...priced,
  });
  await grant("pack", 500);
  const job = await keep(1500);
  await endCycle();
  const later = await use(500);
  expect(await usage()).toMatchObject({ freeUnits: 500, remainingUnits: 1000 });
  await settle(job, usedUnits);
  if (refunded) await acme("POST /usage/refunds", { jobId: (refunded === "job" ? job : later).job.id });
  expect(await usage()).toMatchObject({ freeUnits, remainingUnits: freeUnits });
  expect(await hold(freeUnits + 1)).toMatchObject({ code: "limit_reached", freeUnits });
});

test.each([
  ["in its own cycle", "2026-11-10T12:00Z", -1, "2026-12-10T12:00Z"],
  ["in a February of 28 days", "2027-02-10T12:00Z", 1, "2027-03-10T12:00Z"],
])(
  "nothing set aside is freed by refunding a job from two cycles ago that ended %s",
  async (_when, start, settledHours, end) => {
    const { grant, keep, use, settle, usage, acme, jumpTo } = await open({ ...limitOf(1000), ...priced });
    const hoursFrom = (instant: string, hours: number) =>
      jumpTo(new Date(Date.parse(instant) + hours * HOUR_MS).toISOString());
    await hoursFrom(start, -1);
    const oldest = await keep(500);
    await hoursFrom(start, settledHours);
    await settle(oldest, 500);
    await hoursFrom(end, -1);
    await grant("pack", 500);
    const job = await keep(1500);
    await hoursFrom(end, 1);
    await use(500);
    await settle(job, 1500);
    await acme("POST /usage/refunds", { jobId: oldest.job.id });
    expect(await usage()).toMatchObject({ freeUnits: 500, setAsideUnits: 500 });
  },
);

test("a refund from before a restarted cycle frees nothing that is set aside", async () => {
  const plan = { ...limitOf(1000), ...priced };
  const { grant, keep, use, settle, usage, acme, operator, service, jumpTo } = await open(plan);
  await operator("PUT /plans/twin", { name: "Twin", ...plan });
  const oldest = await use(500);
  await jumpTo("2026-11-12");
  await grant("pack", 500);
  const job = await keep(1500);
  await jumpTo("2026-11-12T01:00Z");
  await service("PUT /customers/acme", { plan: "twin", restartCycle: true });
  await use(500);
  await settle(job, 1500);
  await acme("POST /usage/refunds", { jobId: oldest.job.id });
  expect(await usage()).toMatchObject({ freeUnits: 500, setAsideUnits: 500 });
});

const smallCap = (per: string) => ({ caps: [{ ...memberCap.caps[0], units: 500, per }] });
const CYCLE_END_MS = Date.parse("2026-11-10T12:00Z");

test.each([
  ["a grant that ends with the cycle", "cycle", { expiresAtMs: CYCLE_END_MS }, false, 500],
  ["a lasting grant", "cycle", {}, false, 500],
  ["a grant that ends with the day", "day", { expiresAtMs: Date.parse("2026-11-11") }, false, 500],
  ["a grant, and its earlier usage is refunded", "cycle", { expiresAtMs: CYCLE_END_MS }, true, 0],
])(
  "a job leaves the next cap window whole if a member at its cap holds %s",
  async (_what, per, expiry, isRefunded, grantUnits) => {
    const { grant, grantOf, keep, use, hold, settle, jumpTo, acme } = await open({
      ...limitOf(1000),
      ...smallCap(per),
    });
    const earlier = await use(500, as("a"));
    await grant("pack", 500, expiry);
    const job = await keep(500, as("a"));
    if (isRefunded) await acme("POST /usage/refunds", { jobId: earlier.job.id });
    await jumpTo("2026-11-11T01:00Z");
    await settle(job, 500);
    expect(await grantOf("pack")).toMatchObject({ usedUnits: grantUnits });
    expect(await hold(501, as("a"))).toMatchObject({ code: "limit_reached", freeUnits: 500 });
  },
);

test.each([
  ["was full", "use"],
  ["is held by another job", "keep"],
] as const)(
  "the next cap window stands in for a grant that it spent, if the job's own window %s",
  async (_how, fill) => {
    const product = await open({ ...limitOf(5000), ...priced, ...smallCap("day") });
    const { grant, keep, use, hold, settle, jumpTo } = product;
    await jumpTo("2026-11-12T23:00Z");
    await product[fill](500, as("a"));
    await grant("pack", 500);
    const job = await keep(500, as("a"));
    await jumpTo("2026-11-13T01:00Z");
    await use(500, as("a"));
    await settle(job, 500);
    expect(await hold(1, as("a"))).toMatchObject({ status: 402, freeUnits: 0 });
  },
);

test("a pack stays whole if the job that came to need it uses little", async () => {
  const { grant, grantOf, keep, use, settle } = await open({
    ...limitOf(null),
    ...priced,
    included: { tokens: 1000 },
  });
  await grant("pack", 500);
  const job = await keep(1000);
  await use(500);
  await settle(job, 100);
  expect(await grantOf("pack")).toMatchObject({ freeUnits: 500 });
});

test("one batch of events leaves a member's job the pack that it needs", async () => {
  const { grant, keep, acme } = await open({ ...limitOf(null), ...memberCap });
  await grant("pack", 500);
  await keep(1000, as("a"));
  const events = ["a", "b", "b", "b"].map((member, index) => ({
    key: `e${index}`,
    units: 500,
    enforce: true,
    ...as(member),
  }));
  const { results } = await acme("POST /usage/events", { events });
  expect(results).toMatchObject(
    ["recorded", "recorded", "recorded", "refused"].map((status) => ({ status })),
  );
});

test.each([
  ["of the last cycle", limitOf(1000), "a"],
  ["of another member", { ...limitOf(null), ...memberCap }, "b"],
])("a model call does not wait for the pack that a kept job %s needs", async (_what, plan, member) => {
  const { grant, keep, use, hold, endCycle } = await open(plan);
  await grant("pack", 500);
  await keep(1000, as("a"));
  await use(500, as("a"));
  if (member === "a") await endCycle();
  const call = { acceptUnits: 10, wait: { belowUnits: 1500, willRetry: true }, ...as(member) };
  expect(await hold(1500, call)).toMatchObject({ job: { heldUnits: 1000 } });
});

test("nothing is shown as set aside after an upgrade to an unlimited plan", async () => {
  const { grant, keep, use, settle, endCycle, operator, service, acme } = await open({
    ...limitOf(1000),
    ...priced,
  });
  await operator("PUT /plans/big", { name: "Big", ...limitOf(null), ...priced });
  await grant("pack", 500);
  const job = await keep(1500);
  await endCycle();
  await use(500);
  await settle(job, 1500);
  await service("PUT /customers/acme", { plan: "big" });
  const { freeUnits, setAsideUnits } = await acme("GET /usage");
  expect([freeUnits, setAsideUnits]).toEqual([null, undefined]);
});

test("without a pack, an admission reads nothing of other cycles and members", async () => {
  const readsBeside = async (members: string[]) => {
    const { keep, use, hold, endCycle } = await open({ ...limitOf(5000), ...memberCap });
    for (const member of members) await keep(10, as(member));
    await endCycle();
    await use(1);
    return await countDocumentsRead(() => hold(1));
  };
  expect(await readsBeside(["a", "b"])).toBe(await readsBeside([]));
});
