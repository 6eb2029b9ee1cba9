import { afterAll, expect, test } from "vitest";
import { Holdfast, isApiError } from "../../../lib/sdk/index.ts";
import { startProxiedHoldfast } from "./holdfast-server.ts";
import { refusalCounts } from "../../../lib/server/observability/request-counts.ts";

const holdfast = await startProxiedHoldfast();
afterAll(() => holdfast.close());

test.each(["auth0|42", "a+b@example.com", "Köln/東京 50%"])(
  "manages and bills the customer %s",
  async (customer) => {
    const { client } = await holdfast.createCustomer(0);
    await client.customers.upsert(customer, { name: "Team", limits: { tokens: 100 } });
    await client.run({ customer, units: 10 }, (job) => job.charge(3));
    expect(await client.usage.get({ customer })).toMatchObject({ usedUnits: 3, freeUnits: 97 });
    expect(await client.customers.get(customer)).toMatchObject({
      customer: { externalId: customer, name: "Team" },
    });
    expect((await client.customers.list()).customers.map(({ externalId }) => externalId)).toContain(customer);
    await client.customers.delete(customer);
    await expect(client.start({ customer, units: 1 })).rejects.toSatisfy(isApiError);
  },
);

test("retries a start until a slot under maxRunningJobs is free", async () => {
  const { client, customer } = await holdfast.createCustomer(100);
  await client.customers.upsert(customer, { maxRunningJobs: 1 });
  const before = refusalCounts().too_many_running_jobs;
  let second: Promise<string> | undefined;
  await client.run({ customer, units: 1 }, async () => {
    second = client.run({ customer, units: 1 }, () => Promise.resolve("ran"));
    await expect.poll(() => refusalCounts().too_many_running_jobs).toBeGreaterThan(before);
  });
  expect(await second).toBe("ran");
});

test("grants units, works within a cap, and refunds a job after a lost response", async () => {
  const { client, customer } = await holdfast.createCustomer(0);
  await client.customers.upsert(customer, { caps: [{ key: "daily", units: 30, per: "day" }] });
  await client.grants.create(customer, { key: "pi_1/a", units: 100 });
  const job = await client.start({ customer, units: 10 });
  expect(await job.charge(50)).toEqual({ chargedUnits: 30, capped: true });
  holdfast.responsesToDrop.add("refunds");
  expect(await client.usage.refund({ customer, jobId: job.id! })).toMatchObject({
    refund: { prepaidUnits: 30 },
    replayed: true,
  });
  expect(await client.grants.revoke(customer, "pi_1/a")).toMatchObject({ grant: { freeUnits: 100 } });
  expect((await client.grants.list(customer)).grants).toEqual([
    (await client.grants.get(customer, "pi_1/a")).grant,
  ]);
});

test("records events for any feature", async () => {
  const { client, customer } = await holdfast.createCustomer(0);
  await holdfast.operator.call("putFeature", { key: "images", name: "Images" });
  await client.customers.upsert(customer, { limits: { images: 5 } });
  const event = { customer, key: "a", feature: "images", units: 3, enforce: true };
  const { results } = await client.events.record([event, event, { ...event, key: "b" }]);
  expect(results.map(({ status }) => status)).toEqual(["recorded", "duplicate", "refused"]);
  expect((await client.usage.entries({ customer, feature: "images" })).entries).toMatchObject([{ units: 3 }]);
  expect(
    (await client.usage.summary({ customer, cycle: "2026-10", feature: "images" })).groups,
  ).toMatchObject([{ units: 3 }]);
});

test("manages links with an account key", async () => {
  const { account } = await holdfast.operator.call("createAccount", { name: "Links" });
  const { secret } = await holdfast.operator.call("createApiKey", { accountId: account.id });
  const { links } = new Holdfast({ baseUrl: holdfast.baseUrl, apiKey: secret });
  const { link } = await links.create({ target: "https://example.com/" });
  await links.update(link.id, { title: "Home" });
  expect(await links.get(link.id)).toMatchObject({ link: { title: "Home" } });
  await links.delete(link.id);
  expect(await links.list({ limit: 1 })).toMatchObject({ links: [] });
});

test("an API error carries its typed fields and the request id", async () => {
  const { client, customer } = await holdfast.createCustomer(5);
  const error = await client.start({ customer, units: 10 }).catch((thrown: unknown) => thrown);
  if (!isApiError(error, "limit_reached")) throw error;
  expect(error.problem.freeUnits).toBe(5);
  expect(error.requestId).toEqual(expect.any(String));
  expect(isApiError(error, "not_found")).toBe(false);
});

test("reads entitlements, and counts an item once after a lost response", async () => {
  const { client, customer } = await holdfast.createCustomer(0);
  await holdfast.operator.call("putFeature", { key: "projects", name: "Projects", kind: "quantity" });
  await client.customers.upsert(customer, { limits: { projects: 1 }, flags: { sso: true } });
  expect(await client.entitlements.get({ customer })).toMatchObject({ flags: { sso: true } });

  holdfast.responsesToDrop.add("a%2Fb");
  expect(await client.quantities.add(customer, "projects", "a/b")).toMatchObject({
    count: 1,
    created: false,
  });
  await expect(client.quantities.add(customer, "projects", "c")).rejects.toMatchObject({
    code: "limit_reached",
  });
  expect((await client.quantities.list(customer, "projects")).items).toMatchObject([{ itemId: "a/b" }]);
  expect(await client.quantities.remove(customer, "projects", "a/b")).toEqual({ count: 0, removed: true });
});

test.each<[string, object, string]>([
  ["a new event", {}, "recorded"],
  ["a retry", { key: "first" }, "duplicate"],
  ["too many units", { units: 10, enforce: false }, "throws usage_refused"],
  ["a misspelt feature", { feature: "tokns" }, "throws usage_not_recorded"],
  ["an unknown customer", { customer: "nobody" }, "throws usage_not_recorded"],
  ["a reused key", { key: "first", units: 2 }, "throws usage_not_recorded"],
  ["a refunded key", { key: "refunded" }, "throws usage_not_recorded"],
])("events.enforce returns only for recorded usage: %s", async (_name, fields, expected) => {
  const { client, customer } = await holdfast.createCustomer(10);
  for (const key of ["first", "refunded"]) await client.events.enforce({ customer, key, units: 1 });
  await client.usage.refund({ customer, eventKey: "refunded" });
  const outcome = client.events.enforce({ customer, key: "second", units: 1, ...fields });
  expect(
    await outcome.then(
      ({ status }) => status,
      ({ code }) => `throws ${code}`,
    ),
  ).toBe(expected);
});
