// When an edit reaches a customer on statements, and which of its own values a move ends.
import { expect, test } from "vitest";
import { DAY_MS } from "../../../../lib/shared/durations.ts";
import { fee, included, limit, openSeller, price, START_MS, STARTER } from "./seller.ts";

test("a PUT of a fee's amount keeps it per seat", async () => {
  const { onStatements, operator, renew } = await openSeller();
  const team = await onStatements("crew", { seats: 10 });
  await operator("PUT /plans/crew", { name: "Crew", ...fee("21") });
  await renew();
  expect(await team.total()).toBe("210.00");
  expect(
    (await operator("PUT /plans/crew", { name: "Crew", ...fee("21", { perSeat: false }) })).plan.fee,
  ).toEqual({
    amount: "21",
  });
});

test("a control applies at once beside a fee that waits", async () => {
  const { onStatements, edit, renew } = await openSeller();
  const acme = await onStatements("starter");
  await edit("starter", { ...fee("30"), jobsPerMinute: 0 });
  expect([await acme.start(), await acme.total()]).toEqual([429, "20.00"]);
  await renew();
  expect(await acme.total()).toBe("30.00");
});

test.each<[string, string, object[], number | null, number | null]>([
  ["a limit below the paid units", "starter", [limit(100)], null, 100],
  ["a limit below a paid limit", "capped", [limit(100)], 1000, 100],
  ["a limit below the paid units, beside a rise", "flat", [{ ...limit(100), ...fee("30") }], 2000, 100],
  ["a limit above the paid units, beside a rise", "starter", [{ ...limit(1500), ...fee("30") }], 1500, 1500],
  ["a limit of 0, beside a rise", "starter", [{ ...limit(0), ...fee("30") }], 0, 0],
  ["a free plan's lower limit", "free", [limit(50)], 50, 50],
  [
    "a first price, and then a higher limit",
    "free",
    [{ currency: "USD", ...price("0.05") }, limit(100_000)],
    100,
    100_000,
  ],
  [
    "included units with a stop, in place of a limit",
    "capped",
    [{ ...fee("30"), ...included(5000), ...limit(null), maxOverage: { tokens: 0 } }],
    1000,
    5000,
  ],
  ["a higher fee, and then more units", "flat", [fee("200"), included(20_000)], 2000, 20_000],
  [
    "five edits that each leave a part waiting",
    "flat",
    [
      included(1000),
      fee("10"),
      { ...price("0.10"), ...included(null) },
      included(2000),
      { fee: null },
      limit(5000),
    ],
    2000,
    5000,
  ],
])(
  "after %s, a customer has room for the right units now and later",
  async (_title, plan, edits, now, later) => {
    const { onStatements, edit, renew } = await openSeller();
    const acme = await onStatements(plan);
    for (const each of edits) await edit(plan, each);
    const first = await acme.room();
    await renew();
    expect([first, await acme.room()]).toEqual([now, later]);
  },
);

test("a corrected rise does not reach usage from before a customer left", async () => {
  const { onStatements, edit } = await openSeller();
  const acme = await onStatements("metered");
  await edit("metered", price("0.90"));
  await acme.spend(1000);
  await acme.put({ plan: "free" });
  await edit("metered", { ...price("0.09"), correct: true });
  expect(await acme.total()).toBe("50.00");
});

test("a rise that is typed back is gone, and no fee is said to be owed", async () => {
  const { onStatements, edit, renew } = await openSeller();
  const acme = await onStatements("starter");
  await edit("starter", fee("30"));
  await edit("starter", included(400));
  expect((await edit("starter", fee("20"))).warnings).toEqual([]);
  expect([await acme.total(), await acme.includes()]).toEqual(["20.00", 1000]);
  await renew();
  expect([await acme.total(), await acme.includes()]).toEqual(["20.00", 400]);
});

test("members per seat lower a paid team's limit only at its next cycle", async () => {
  const { onStatements, edit, renew } = await openSeller();
  await edit("starter", { limits: { members: 10 } });
  const team = await onStatements("starter", { seats: 2 });
  await edit("starter", { includedPerSeat: { members: 1 } });
  const first = await team.members();
  await renew();
  expect([first, await team.members()]).toEqual([10, 2]);
});

test("a push lifts a limit that its file has lost, and says so first", async () => {
  const { onStatements, edit, operator } = await openSeller();
  await edit("starter", limit(5000));
  const acme = await onStatements("starter");
  const push = (dryRun: boolean) =>
    operator("PUT /price-list", { plans: { starter: { name: "starter", ...STARTER } }, dryRun });
  expect((await push(true)).changes[0].effects[0].message).toBe("limit of tokens: 5,000 -> unlimited");
  expect(await acme.room()).toBe(5000);
  await push(false);
  expect(await acme.room()).toBeNull();
});

test("a push for now leaves another plan's waiting rise alone", async () => {
  const { onStatements, edit, operator } = await openSeller();
  const acme = await onStatements("starter");
  await edit("starter", fee("30"));
  const plans = {
    starter: { name: "starter", ...STARTER, ...fee("30") },
    free: { name: "Free", ...limit(50) },
  };
  expect(await operator("PUT /price-list", { plans, effective: "now" })).toMatchObject({ status: 200 });
  expect(await acme.total()).toBe("20.00");
});

test.each([
  ["without a plan", null, 1000],
  ["on a free plan that does not mention clicks", "free", 1000],
  ["on a paid plan that does not mention clicks", "flat", null],
])("after a plan with a click limit, a customer %s has the right one", async (_title, plan, limitUnits) => {
  const { onStatements, edit, tick } = await openSeller();
  await edit("starter", { limits: { clicks: 1000 } });
  const acme = await onStatements("starter");
  await acme.put({ nextPlan: { plan, at: "cycle_end" } });
  await tick(31 * DAY_MS);
  expect((await acme.usage("clicks")).limit.limitUnits).toBe(limitUnits);
});

test.each<[string, number, object, number, string]>([
  ["a late upgrade", 29.9, { plan: "big" }, 20_000, "200.00"],
  ["a scheduled upgrade", 1, { nextPlan: { plan: "big", at: "cycle_end" } }, 20_000, "200.00"],
  ["a scheduled cancellation", 1, { nextPlan: { plan: "free", at: "cycle_end" } }, 0, "0"],
])(
  "own units end with %s, even while the scheduled function is late",
  async (_title, day, change, units, total) => {
    const { onStatements, tick, backend } = await openSeller();
    const acme = await onStatements("starter", included(1500));
    await tick(day * DAY_MS);
    await acme.put(change);
    await backend.mutation("testRows:cancelScheduled");
    await tick(START_MS + 30.1 * DAY_MS - backend.nowMs());
    await acme.spend(units);
    expect([await acme.includes(), await acme.total()]).toEqual([units || undefined, total]);
  },
);

test("a customer's own included units add to those per seat, with a warning of the sum", async () => {
  const { onStatements } = await openSeller();
  const team = await onStatements("team", { seats: 3 });
  const { warnings } = await team.put(included(1000));
  expect(warnings).toMatchObject([
    { code: "included_adds_to_seats", message: expect.stringContaining("1,300") },
  ]);
  expect(await team.includes()).toBe(1300);
});

test.each<[string, object, string]>([
  ["a higher price", price("0.10"), "20.00"],
  ["a higher price that a correction replaces", { ...price("0.08"), correct: true }, "20.00"],
  ["a lower price", price("0.02"), "8.00"],
  ["a higher price for now", { ...price("0.10"), effective: "now" }, "40.00"],
])(
  "after a plan has lost its price, %s leaves earlier usage at the right total",
  async (_title, last, total) => {
    const { onStatements, edit } = await openSeller();
    const acme = await onStatements("metered");
    await acme.spend(400);
    const mistakes = "correct" in last ? [price("0.80")] : [];
    for (const each of [included(1000), price(null), ...mistakes, last]) await edit("metered", each);
    expect(await acme.total()).toBe(total);
  },
);

test("usage after a price has returned pays that price", async () => {
  const { onStatements, edit } = await openSeller();
  const acme = await onStatements("metered");
  await acme.spend(400);
  for (const each of [included(1000), price(null)]) await edit("metered", each);
  const { effects } = await edit("metered", price("0.10"));
  await acme.spend(1100);
  expect([effects[2].message, await acme.total()]).toEqual([
    "1 customer on statements gets it now.",
    "30.00",
  ]);
});

test("a price that falls for a returned customer does not raise its earlier usage", async () => {
  const { onStatements, edit } = await openSeller();
  const acme = await onStatements("metered");
  await acme.spend(400);
  await edit("metered", price("0.50"));
  for (const plan of ["free", "metered"]) await acme.put({ plan });
  await edit("metered", price("0.14"));
  expect(await acme.total()).toBe("20.00");
});

test("more daily units wait beside the monthly ones that they replace", async () => {
  const { onStatements, edit } = await openSeller();
  const acme = await onStatements("flat");
  await edit("flat", { ...included(null), includedPerDay: { tokens: 33 } });
  await edit("flat", { includedPerDay: { tokens: 40 } });
  expect(await acme.room()).toBe(2000);
});

test("a price is not removed before the units that replace it arrive", async () => {
  const { onStatements, edit } = await openSeller();
  const acme = await onStatements("starter");
  await edit("starter", { ...fee("30"), ...included(5000) });
  await edit("starter", price(null));
  expect(await acme.room()).toBeNull();
});
