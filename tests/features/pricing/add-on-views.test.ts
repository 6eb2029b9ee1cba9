import { createHash } from "node:crypto";
import { expect, onTestFinished, test, vi } from "vitest";
import { ReadSet } from "../../../lib/local-convex/read-set.ts";
import { revenueByPlan } from "../../../lib/rules/dashboard/revenue.ts";
import { SERVER_SECRET } from "../../helpers/backend.ts";
import { dashboardHelpers } from "../../helpers/dashboard.ts";
import { ADD_ON_PLANS, addOn } from "./add-on-story.ts";
import { day, fee, openStory } from "./story.ts";

const open = (customer: object) => openStory(customer, ADD_ON_PLANS);

test.each([
  ["no add-ons", {}, {}, 3],
  ["true flags and counted limits", { addOns: { sso: 1, sites: 2 } }, { sso: true }, 13],
  ["an unlimited quantity", { addOns: { sites: 1, "all-sites": 1 } }, {}, null],
  [
    "the customer's own settings",
    { addOns: { sso: 1, sites: 2 }, flags: { sso: false }, limits: { site: 1 } },
    { sso: false },
    1,
  ],
])("entitlements follow %s at once", async (_title, change, flags, limit) => {
  const { shop, own } = await open({ plan: "pro" });
  await shop.operator("PUT /features/site", { name: "Sites", kind: "quantity" });
  await shop.patch("pro", { limits: { site: 3 }, flags: { beta: true } });
  await shop.put("sites", addOn({ ...fee("5"), limits: { site: 5 } }));
  await shop.put("all-sites", addOn({ ...fee("50"), limits: { site: null } }));
  const read = async (fields: object) => {
    expect(await shop.service("PUT /customers/own", fields)).toMatchObject({ status: 200 });
    const entitlements = await own("GET /entitlements");
    return [entitlements.addOns, entitlements.flags, entitlements.quantities.site.limit];
  };
  expect(await read(change)).toEqual([
    "addOns" in change ? change.addOns : undefined,
    { beta: true, ...flags },
    limit,
  ]);
  expect(await read({ addOns: null, flags: null, limits: {} })).toEqual([undefined, { beta: true }, 3]);
});

test.each([
  ["pro", ["domain", "premium", "sso"]],
  ["annual", ["sso-yearly"]],
  ["euro", []],
  ["free", []],
])("the offers for a customer on %s have the add-ons that fit, and none as a plan", async (plan, keys) => {
  const { shop } = await open({ plan });
  const offers = await shop.service("GET /offers?externalId=own");
  const keysOf = (list: { key: string }[]) => list.map(({ key }) => key);
  expect([keysOf(offers.addOns), keysOf(offers.plans)]).toEqual([keys, [plan]]);
  expect((await shop.service("GET /offers")).addOns).toEqual([]);
  await expect(dashboardHelpers(shop.backend()).sell({ plans: ["sso"] })).rejects.toThrow("is an add-on");
});

test("an offer has the customer's count and version", async () => {
  const story = await open({ plan: "pro", addOns: { premium: 2 } });
  await day(1)(story);
  await story.shop.patch("premium", { ...fee("49"), effective: "next_cycle" });
  expect((await story.shop.service("GET /offers?externalId=own")).addOns[1]).toMatchObject({
    key: "premium",
    count: 2,
    amount: "39",
    per: "month",
    price: "$39.00 a month",
    terms: expect.stringContaining("3,900"),
  });
});

test("the hosted page has the customer's version of its add-ons, their scheduled counts and their lines", async () => {
  const story = await open({ plan: "pro", addOns: { premium: 2, sso: 1 } });
  const { shop } = story;
  await day(1)(story);
  await shop.patch("premium", { ...fee("49"), effective: "next_cycle" });
  const nextPlan = { plan: "pro", at: "cycle_end", addOns: { sso: 1 } };
  const { customer } = await shop.service("PUT /customers/own", { nextPlan });
  const { url } = await shop.service("POST /customers/own/portal-sessions", {});
  const page = shop.client(new URL(url).hash.slice(1));
  const [name, monthly] = [expect.any(String), { currency: "USD", months: 1 }];
  const next = { count: 0, atMs: Date.parse(customer.nextPlan.at) };
  expect((await page("GET /portal/usage")).addOns).toEqual([
    { key: "premium", name, count: 2, fee: { ...monthly, amount: "39" }, next },
    { key: "sso", name, count: 1, fee: { ...monthly, amount: "300" } },
  ]);
  const { fees } = await page("GET /portal/statement");
  expect(fees.map(({ isAddOn }: { isAddOn?: true }) => isAddOn)).toEqual([undefined, true, true]);
});

test("recurring revenue adds add-ons to their plan's, and follows their edits", async () => {
  const { shop } = await open({ plan: "pro", addOns: { premium: 2, sso: 1 } });
  const { overview } = dashboardHelpers(shop.backend());
  const revenue = async () =>
    revenueByPlan(await overview()).find(({ planKey }) => planKey === "pro")?.monthly["USD"];
  expect(await revenue()).toBe("577");
  // Let the rollup finish with the new customer, so that only the edit can queue it again.
  await shop.pass(10 * 60_000);
  expect(await revenue()).toBe("577");
  await shop.patch("sso", fee("400"));
  expect(await revenue()).toBe("677");
});

test("customer.updated has the add-ons and the scheduled ones", async () => {
  const { shop } = await open({ plan: "pro" });
  // Nothing listens at this URL. The test reads the queued webhooks instead.
  const hook = { url: "http://127.0.0.1:9/hook", events: ["customer.updated"] };
  const { endpoint } = await shop.operator("POST /webhook-endpoints", hook);
  const latestAfter = async (change: object) => {
    await shop.service("PUT /customers/own", change);
    await shop.pass(2000);
    const { deliveries } = await shop.operator(`GET /webhook-endpoints/${endpoint.id}/deliveries`);
    const { addOns, nextPlan } = JSON.parse(deliveries[0].payload).data;
    return [addOns, nextPlan?.addOns];
  };
  expect(await latestAfter({ addOns: { sso: 1 } })).toEqual([{ sso: 1 }, undefined]);
  expect(await latestAfter({ nextPlan: { plan: "pro", at: "cycle_end", addOns: {} } })).toEqual([
    { sso: 1 },
    {},
  ]);
  expect(await latestAfter({ addOns: null, nextPlan: null })).toEqual([undefined, undefined]);
});

test("a price list creates an add-on without warnings, repeats without a change, and cannot make it a plan", async () => {
  const { shop } = await open({ plan: "pro" });
  const extra = { name: "Extra", ...ADD_ON_PLANS.premium };
  const push = (plan: object) => shop.operator("PUT /price-list", { plans: { extra: plan } });
  expect(await push(extra)).toMatchObject({
    status: 200,
    changes: [{ key: "extra", action: "create" }],
    warnings: [],
  });
  expect(await push(extra)).toMatchObject({ status: 200, changes: [{ action: "none" }] });
  expect(await shop.operator("GET /plans/extra")).toMatchObject({ plan: { isAddOn: true } });
  expect(await push({ ...extra, isAddOn: undefined })).toMatchObject({ status: 400 });
});

test.each([
  ["an admission", "POST /jobs", { key: "j", units: 1 }, 10],
  ["the entitlements", "GET /entitlements", undefined, 6],
  // Two of these reads find the account whose turn the statement takes.
  ["a statement", "GET /usage/statement", undefined, 14],
])("%s of a customer without add-ons reads nothing about them", async (_title, request, body, readCount) => {
  const story = await open({ plan: "pro" });
  const { shop } = story;
  await shop.service("PUT /customers/other", { plan: "pro", addOns: { sso: 1, premium: 1 } });
  await day(1)(story);
  const reads = vi.spyOn(ReadSet.prototype, "add");
  onTestFinished(() => reads.mockRestore());
  const countReads = async (customer: string) => {
    await shop.backend().engine.settled();
    reads.mockClear();
    expect((await shop.as(customer)(request, body)).status).toBeLessThan(300);
    return reads.mock.calls.length;
  };
  expect(await countReads("own")).toBe(readCount);
  expect(await countReads("other")).toBeGreaterThan(readCount);
});

test("a customer reads the names of its own current and earlier plans and add-ons", async () => {
  const story = await open({ plan: "pro", addOns: { sso: 1 } });
  const { shop } = story;
  await shop.patch("sso", { name: "Single sign-on" });
  await day(1)(story);
  const { customer } = await shop.service("PUT /customers/own", { plan: "max", addOns: {} });
  const { secret } = await shop.operator(`POST /accounts/${customer.accountId}/keys`, {
    name: "own",
    scopes: ["usage:read"],
  });
  const keyHash = createHash("sha256").update(secret).digest("hex");
  expect(
    await shop.backend().query("portal:planNames", { serverSecret: SERVER_SECRET, keyHash }),
  ).toMatchObject([{ key: "max" }, { key: "pro" }, { key: "sso", name: "Single sign-on" }]);
});
