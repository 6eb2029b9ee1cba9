import { expect, onTestFinished, test } from "vitest";
import { defaultCatalogue } from "../../../lib/emulators/kinde/catalogue.ts";
import { MINUTE_MS } from "../../../lib/shared/durations.ts";
import { openPricedProduct } from "../../helpers/pricing.ts";
import { addCustomer } from "../../lib/emulators/kinde/calls.ts";
import { EMULATOR_ENV, openEmulator } from "../../lib/emulators/kinde/emulator-server.ts";

const DOMAINS = "/customers/acme/quantities/domains";
const MODEL = { protocol: "openai", baseUrl: "http://localhost:11434/v1", maxOutputTokens: 400 };
const countOf = (responses: { status: number }[], wanted: number) =>
  responses.filter(({ status }) => status === wanted).length;

/** Opens a product in which the plan of `acme` allows `domains` domains. */
async function openDomains(domains: number | null, options?: Parameters<typeof openPricedProduct>[2]) {
  const product = await openPricedProduct({ limits: { tokens: 1000 } }, {}, options);
  const { operator, service } = product;
  await operator("PUT /features/domains", { kind: "quantity" });
  await operator("PATCH /plans/pro", { limits: { domains } });
  return {
    ...product,
    add: (id: string) => service(`PUT ${DOMAINS}/${encodeURIComponent(id)}`),
    remove: (id: string) => service(`DELETE ${DOMAINS}/${encodeURIComponent(id)}`),
    domains: async () => (await product.acme("GET /entitlements")).quantities.domains,
  };
}

test("entitlements combine the plan's settings with the customer's", async () => {
  const { operator, service, acme, add, ownKey, customer } = await openDomains(10);
  for (const name of ["large", "small"]) await operator(`PUT /models/${name}`, MODEL);
  await operator("PATCH /plans/pro", { flags: { sso: true, export: true }, models: ["small"] });
  await service("PUT /customers/acme", { flags: { export: false, beta: true } });
  await add("example.com");
  for (const caller of [acme, await ownKey(acme)]) {
    const { plan, flags, models, quantities } = await caller("GET /entitlements");
    expect({ plan, flags, models, quantities }).toEqual({
      plan: "pro",
      flags: { sso: true, export: false, beta: true },
      models: ["small"],
      quantities: { domains: { count: 1, limit: 10 } },
    });
  }
  const planless = await customer("new", {});
  expect(await planless("GET /entitlements")).toMatchObject({
    plan: null,
    models: ["large", "small"],
    quantities: { domains: { count: 0, limit: 0 } },
  });
  expect(await service("PUT /customers/new/quantities/domains/a")).toMatchObject({ code: "no_plan" });
});

test("a PUT keeps omitted settings, null clears them, and a PATCH merges records", async () => {
  const settings = { flags: { sso: true }, maxRunningJobs: 3, lowBalance: { tokens: 5 } };
  const cleared = { flags: null, maxRunningJobs: null, lowBalance: null };
  const { operator, service } = await openPricedProduct({ limits: {}, ...settings }, settings);
  const putPlan = async (body = {}) =>
    (await operator("PUT /plans/pro", { name: "Pro", limits: {}, ...body })).plan;
  const putCustomer = async (body = {}) => (await service("PUT /customers/acme", body)).customer;
  expect([await putPlan(), await putCustomer()]).toMatchObject([settings, settings]);
  const patch = { flags: { sso: null, audit: false }, lowBalance: { images: 2 } };
  const { plan } = await operator("PATCH /plans/pro", patch);
  expect([plan.flags, plan.lowBalance]).toEqual([{ audit: false }, { tokens: 5, images: 2 }]);
  for (const saved of [await putPlan(cleared), await putCustomer(cleared)])
    expect(Object.keys(settings).filter((field) => field in saved)).toEqual([]);

  const manyFlags = Object.fromEntries(Array.from({ length: 101 }, (_, index) => [`f${index}`, true]));
  for (const body of [
    { flags: { sso: "yes" } },
    { flags: { "no spaces": true } },
    { flags: manyFlags },
    { maxRunningJobs: 1001 },
    { lowBalance: { videos: 1 } },
    { lowBalance: { tokens: -1 } },
  ])
    expect(await service("PUT /customers/acme", body)).toMatchObject({ status: 400 });
});

test("saving a plan warns about units that its limits make unusable", async () => {
  const { operator } = await openPricedProduct(null);
  for (const [terms, expected] of [
    [{ included: { tokens: 5 }, prices: { images: "1" } }, []],
    [{ limits: { tokens: 4 }, included: { tokens: 5 } }, ["included_above_limit tokens"]],
    [{ limits: { tokens: 5, images: null }, included: { tokens: 5, images: 9 } }, []],
    [{ limits: { tokens: 0 }, included: { images: 0 }, prices: { tokens: "1", clicks: "1" } }, []],
  ] as [terms: object, expected: string[]][]) {
    const { warnings } = await operator("PUT /plans/new", {
      name: "New",
      currency: "USD",
      limits: {},
      ...terms,
    });
    expect(warnings.map(({ code, feature }: Record<string, string>) => `${code} ${feature}`)).toEqual(
      expected,
    );
    await operator("DELETE /plans/new");
  }
});

test("adding and removing items is idempotent, and items survive new cycles and downgrades", async () => {
  const { add, remove, domains, service, jumpTo } = await openDomains(2);
  expect(await add("a")).toMatchObject({ status: 201, count: 1, item: { feature: "domains", itemId: "a" } });
  expect(await add("b")).toMatchObject({ status: 201, count: 2 });
  expect(await add("a")).toMatchObject({ status: 200, count: 2, created: false });
  await jumpTo("2026-12-11");
  expect(await add("c")).toMatchObject({
    code: "limit_reached",
    feature: "domains",
    usedUnits: 2,
    limitUnits: 2,
  });
  await service("PUT /customers/acme", { limits: { domains: 1 } });
  expect(await domains()).toEqual({ count: 2, limit: 1 });
  expect(await add("b")).toMatchObject({ status: 200 });
  expect(await remove("a")).toMatchObject({ count: 1, removed: true });
  expect(await remove("a")).toMatchObject({ status: 200, count: 1, removed: false });
  expect(await add("c")).toMatchObject({ status: 402 });
  await remove("b");
  expect(await add("c")).toMatchObject({ status: 201, count: 1 });
});

test("item ids are any text, and are listed in pages", async () => {
  const { add, service, domains } = await openDomains(null);
  const ids = ["$a_b", "50% <b>", "A+b@example.com", "__proto__", "a+b@example.com", "x/y?z#", "東京"];
  for (const id of ids) expect(await add(id)).toMatchObject({ status: 201, item: { itemId: id } });
  for (const id of ["a\nb", "x".repeat(257)]) expect(await add(id)).toMatchObject({ status: 400 });
  const first = await service(`GET ${DOMAINS}?limit=4`);
  const second = await service(`GET ${DOMAINS}?limit=4&cursor=${encodeURIComponent(first.cursor)}`);
  expect([...first.items, ...second.items].map(({ itemId }) => itemId)).toEqual(ids);
  expect(await domains()).toEqual({ count: 7, limit: null });
});

test("a quantity feature is not a metered feature, and neither can be changed into the other", async () => {
  const { operator, service, acme, hold, event, grant, add, use, ownKey } = await openDomains(5);
  const plan = (body: object) => operator("PATCH /plans/pro", body);
  for (const refused of [
    await hold(1, { feature: "domains" }),
    await grant("pay", 1, { feature: "domains" }),
    await acme("GET /usage?feature=domains"),
    await plan({ included: { domains: 1 } }),
    await plan({ lowBalance: { domains: 1 } }),
    await plan({ currency: "USD", prices: { domains: "1" } }),
    await plan({ caps: [{ key: "day", feature: "domains", units: 1, per: "day" }] }),
    await operator("PUT /models/small", { ...MODEL, feature: "domains" }),
    await operator("PUT /features/domains", { stripeEventName: "domains" }),
    await operator("PUT /features/domains", { kind: "metered" }),
    await operator("PUT /features/images", { kind: "quantity" }),
    await operator("PUT /features/tokens", { kind: "quantity" }),
    await service("PUT /customers/acme/quantities/images/a"),
    await service("DELETE /customers/acme/quantities/unknown/a"),
  ])
    expect(refused).toMatchObject({ status: 400, detail: expect.stringMatching(/quantity|kind/) });
  expect(await event(1, { feature: "domains" })).toMatchObject({ status: "invalid" });
  expect(await (await ownKey(acme))(`PUT ${DOMAINS}/a`)).toMatchObject({ status: 403 });

  await add("a");
  await use(1);
  const views = [await acme("GET /usage/statement"), (await service("GET /customers/acme")).usage];
  expect(JSON.stringify(views)).not.toContain("domains");
  await operator("PUT /features/domains", { name: "Domains" });
  expect((await operator("GET /features")).features).toContainEqual({
    key: "domains",
    name: "Domains",
    kind: "quantity",
  });
});

test(
  "200 concurrent calls fill exactly the free slots, and deleting the customer erases the items",
  { tags: ["slow"] },
  async () => {
    const { add, domains, service, backend } = await openDomains(10);
    for (const id of ["a", "b", "c"]) await add(id);
    const race = () => Promise.all(Array.from({ length: 200 }, (_, index) => add(`site ${index}`)));
    const responses = await race();
    expect([countOf(responses, 201), countOf(responses, 402)]).toEqual([7, 193]);
    expect(await domains()).toEqual({ count: 10, limit: 10 });
    await service("PUT /customers/acme", { limits: { domains: null } });
    await race();
    expect(await backend.readAll("quantityItems")).toHaveLength(203);
    await service("DELETE /customers/acme");
    await backend.advanceMs(0);
    expect([await backend.readAll("quantityItems"), await backend.readAll("quantities")]).toEqual([[], []]);
  },
);

test("a customer keeps its items and flags when linked to Kinde, which then sets the limit", async () => {
  const catalogue = defaultCatalogue();
  const features = [{ key: "domains", name: "Domains", limit: 2, metered: false, unitAmountCents: 0 }];
  catalogue.plans.push({ key: "sites", name: "Sites", monthlyPriceCents: 0, features });
  const emulator = await openEmulator({ catalogue });
  onTestFinished(() => emulator.close());
  const { userId } = await addCustomer(emulator.url, "grace@example.com", "sites");
  const env = { ...EMULATOR_ENV, KINDE_ISSUER_URL: emulator.url };
  const { add, service, acme, backend } = await openDomains(10, { env, startMs: emulator.nowMs() });
  await service("PUT /customers/acme", { flags: { sso: true } });
  await add("a");
  await service("PUT /customers/acme", { kindeUserId: userId });
  expect(await acme("GET /entitlements")).toMatchObject({
    plan: "sites",
    flags: { sso: true },
    quantities: { domains: { count: 1, limit: 2 } },
  });
  emulator.advance(11 * MINUTE_MS);
  await backend.advanceMs(11 * MINUTE_MS);
  expect([await add("a"), await add("b"), await add("c")]).toMatchObject(
    [200, 201, 402].map((status) => ({ status })),
  );
  // Simulate the state after a downgrade event: the cached limit is higher than the provider's, and is marked for a
  // refresh.
  await backend.advanceMs(1);
  for (const { _id } of await backend.readAll("limits"))
    await backend.patchRow(_id, { limitUnits: 10, refreshRequiredAtMs: backend.nowMs() });
  expect(await add("c")).toMatchObject({ status: 402 });
});

test("maxRunningJobs counts the unexpired jobs of all features, and refuses no replay", async () => {
  const plan = { limits: { tokens: 1000, images: 10 }, maxRunningJobs: 2 };
  const { hold, settle, event, extend, acme, service, backend } = await openPricedProduct(plan);
  const first = await hold(1, { key: "first" });
  await hold(1, { feature: "images", leaseMs: 10_000 });
  const refusal = { code: "too_many_running_jobs", maxRunningJobs: 2, retryAfterMs: 1000 };
  expect(await hold(1)).toMatchObject({ status: 429, ...refusal });
  expect(await acme("POST /jobs/preview", { units: 1 })).toMatchObject({ kind: "would_refuse", refusal });
  expect(await hold(5000)).toMatchObject({ code: "limit_reached" });
  expect(await hold(1, { key: "first" })).toMatchObject({ status: 200, replayed: true });
  expect(await extend(first, 1)).toMatchObject({ status: 200 });
  expect(await event(1, { enforce: true })).toMatchObject({ status: "recorded" });

  // Move the clock to the lease's expiry without running the sweeper. The expired job must already have freed its slot.
  backend.clock.setMs(backend.nowMs() + 10_000);
  expect([await hold(1), await hold(1)]).toMatchObject([{ status: 201 }, { status: 429 }]);
  await settle(first, 1);
  expect([await hold(1), await hold(1)]).toMatchObject([{ status: 201 }, { status: 429 }]);
  await service("PUT /customers/acme", { maxRunningJobs: 3 });
  expect([await hold(1), await hold(1)]).toMatchObject([{ status: 201 }, { status: 429 }]);
});

test("200 concurrent jobs fill exactly the free slots", async () => {
  const { hold, settle, backend } = await openPricedProduct({ limits: { tokens: null }, maxRunningJobs: 10 });
  const running = [await hold(1), await hold(1), await hold(1)];
  const race = (length: number) => Promise.all(Array.from({ length }, () => hold(1)));
  const responses = await race(200);
  expect([countOf(responses, 201), countOf(responses, 429)]).toEqual([7, 193]);
  // Settle and start jobs in the same batch.
  await Promise.all([race(5), ...running.map((job) => settle(job, 1)), race(20)]);
  await race(5);
  const jobs = await backend.readAll<{ _id: string; _creationTime: number; status: string }>("jobs");
  expect(jobs.filter(({ status }) => status === "running")).toHaveLength(10);
});
