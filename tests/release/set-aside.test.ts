// Continues the histories in which release 8d27c030 set units aside. Each amount is what that release gives.
import { expect, test } from "vitest";
import { recordClicks } from "../features/links/clicking.ts";
import {
  call,
  costs,
  packHas,
  refundEvent,
  refundJob,
  type Row,
  runRows,
  settle,
  type Step,
} from "./steps.ts";
import { upgrade } from "./upgrade.ts";

const hasFree =
  (freeUnits: number, setAsideUnits?: number): Step =>
  async (customer) => {
    const usage = await call(customer, "GET /usage");
    expect.soft([usage.freeUnits, usage.setAsideUnits], customer.label).toEqual([freeUnits, setAsideUnits]);
  };

/** Checks the refusal of a job that is too large for a member who has used nothing. */
const anotherMemberHas =
  (freeUnits: number): Step =>
  async ({ product, id, label }) => {
    const job = { key: "too large", units: 5000, metadata: { member: "b" } };
    expect.soft(await product.as(id)("POST /jobs", job), label).toMatchObject({ status: 402, freeUnits });
  };

/** The release responded with `duplicate`, which let the work run again for free. */
const keyIsRefused: Step = async (customer) => {
  const events = [{ key: "event-0", units: 100, enforce: true }];
  const { results } = await call(customer, "POST /usage/events", { events });
  expect.soft(results, customer.label).toMatchObject([{ status: "conflict" }]);
};

const clicksStopAt =
  (usedUnits: number): Step =>
  async (customer) => {
    const { links } = await call(customer, "GET /links");
    await recordClicks(customer.product.backend, links[0].id, usedUnits + 20);
    expect
      .soft(await call(customer, "GET /usage?feature=clicks"), customer.label)
      .toMatchObject({ usedUnits });
  };

/*
 * Small has a limit of 500. Limited has one of 1,000, at $0.05 a unit. Members gives each member 1,000 of the plan's
 * units a cycle. Every customer with a job has a pack of 500.
 */
const ROWS: Row[] = [
  [
    "set-aside",
    "500 held and 500 used on Small, then a new cycle",
    hasFree(500, 500),
    settle(500),
    packHas(0),
    hasFree(500),
  ],
  [
    "owing",
    "1,500 held on Limited, then 500 used in a new cycle",
    hasFree(500, 500),
    settle(1200),
    hasFree(800, 200),
    costs(60),
  ],
  [
    "owed-job",
    "the same, and 1,500 settled",
    hasFree(500, 500),
    costs(75),
    refundJob,
    hasFree(1000),
    costs(0),
  ],
  ["owed-usage", "the same", refundEvent(0), hasFree(1000, 500), packHas(500)],
  [
    "member-window",
    "a member holds 1,000 and uses 500",
    anotherMemberHas(1000),
    settle(0),
    anotherMemberHas(1500),
  ],
  ["ended-window", "the same, then a new cycle", anotherMemberHas(1000), settle(1000), packHas(0)],
  ["refunded-key", "an enforced event of 100 on Small was refunded", keyIsRefused, hasFree(500)],
  ["parallel-clicks", "1 click under a limit of 600, recorded as on Convex", clicksStopAt(600)],
];

test("8d27c030: its set-aside units and click limits give the same amounts", async () => {
  const product = await upgrade("8d27c030");
  expect(await product.backend.readAll("refusals")).toMatchObject([
    { refusal: { setAsideUnits: 500 } },
    { refusal: { setAsideUnits: 500 } },
  ]);
  await runRows(product, ROWS);
  expect(await product.operator("POST /ops/audit")).toMatchObject({ repaired: 0 });
});
