import { describe, expect, test } from "vitest";
import { normalizeRequestPath } from "../../../lib/server/http/request-path.ts";
import type { Backend } from "../../helpers/backend.ts";
import { ledgerHelpers } from "../../helpers/ledger.ts";
import { openProduct, resultStatuses } from "../../helpers/product.ts";

describe("features and plans", () => {
  test("each feature has its own limit, budget, estimates and entries", async () => {
    const { customer, operator } = await openProduct();
    await operator("PUT /features/GPU_seconds.v2", { name: "GPU seconds" });
    const acme = await customer("acme", { limits: { tokens: 100, images: 5, "GPU_seconds.v2": null } });
    const features = ["images", "tokens", "GPU_seconds.v2", "images", "tokens"];
    const started = await Promise.all(
      features.map((feature, index) => acme("POST /jobs", { key: `k${index}`, feature, units: 4 })),
    );
    expect(started.filter(({ status }) => status !== 201)).toMatchObject([
      { code: "held_by_running_jobs", freeUnits: 1 },
    ]);
    expect(await acme("GET /usage")).toMatchObject({ feature: "tokens", heldUnits: 8, running: [{}, {}] });
    for (const { job } of started)
      if (job) await acme(`POST /jobs/${job.id}/settle`, { outcome: "completed", usedUnits: 3, fence: 1 });

    expect(await acme("GET /usage?feature=images")).toMatchObject({
      usedUnits: 3,
      heldUnits: 0,
      freeUnits: 2,
    });
    expect(await acme("POST /jobs/preview", { feature: "images", units: 3 })).toMatchObject({
      kind: "would_refuse",
    });
    expect(await acme("GET /jobs/estimates?feature=images")).toMatchObject({ kinds: [{ jobs: 1 }] });
    expect(await acme("POST /jobs", { key: "k1", feature: "images", units: 4 })).toMatchObject({
      code: "key_conflict",
    });
    const listed = [];
    for (
      let page = await acme("GET /usage/entries?limit=1");
      page.cursor;
      page = await acme(`GET /usage/entries?limit=1&cursor=${page.cursor}`)
    )
      listed.push(page.entries[0].feature as string);
    expect(listed.toSorted()).toEqual(["GPU_seconds.v2", "images", "tokens", "tokens"]);
  });

  test("an unknown feature is a 400 that lists the known ones", async () => {
    const { customer, operator, service } = await openProduct();
    const acme = await customer("acme", {});
    const responses = await Promise.all([
      acme("POST /jobs", { key: "k", units: 1, feature: "video" }),
      acme("POST /jobs/preview", { units: 1, feature: "video" }),
      ...["usage", "usage/entries", "usage/summary", "jobs/estimates"].map((path) =>
        acme(`GET /${path}?feature=video`),
      ),
      operator("PUT /plans/pro", { name: "Pro", limits: { video: 1 } }),
      service("PUT /customers/new", { limits: { video: 1 } }),
    ]);
    for (const response of responses)
      expect(response).toMatchObject({ status: 400, detail: expect.stringContaining("images, tokens") });
    expect(await service("GET /customers/new")).toMatchObject({ status: 404 });
    expect(await acme("POST /jobs", { key: "k", units: 1, feature: "clicks" })).toMatchObject({
      status: 400,
    });
    for (const [response, advice] of [
      [await acme("GET /jobs/estimates?feature=clicks"), "GET /usage/summary?feature=clicks"],
      [
        await operator("PUT /plans/pro", { name: "Pro", limits: {}, included: { clicks: 1 } }),
        "free first tier",
      ],
      [await service("PUT /customers/acme/grants/a", { feature: "clicks", units: 1 }), "free first tier"],
    ])
      expect(response).toMatchObject({ status: 400, detail: expect.stringContaining(advice) });
    expect(await operator("PUT /features/two%20words", { name: "x" })).toMatchObject({ status: 400 });
    expect((await operator("GET /features")).features).toHaveLength(3);
  });

  test("a plan's limits apply at once, and the customer's own limit overrides them", async () => {
    const { customer, operator, service } = await openProduct();
    const acme = await customer("acme", {});
    const free = async () =>
      (await service("GET /customers/acme")).usage.map((each: { freeUnits: number }) => each.freeUnits);
    expect(await acme("POST /jobs", { key: "k", units: 1 })).toMatchObject({ status: 402, code: "no_plan" });
    expect(await service("PUT /customers/acme", { plan: "pro" })).toMatchObject({ status: 400 });
    await operator("PUT /plans/pro", { name: "Pro", limits: { tokens: 10 } });
    await service("PUT /customers/acme", { plan: "pro" });
    expect(await free()).toEqual([0, 10, null]);
    await operator("PUT /plans/pro", { name: "Pro", limits: { tokens: 20, images: null } });
    expect(await free()).toEqual([null, 20, null]);
    await service("PUT /customers/acme", { limits: { images: 3 } });
    expect(await free()).toEqual([3, 20, null]);
    await service("PUT /customers/acme", { limits: {} });
    expect(await free()).toEqual([null, 20, null]);
    expect(await operator("GET /plans")).toMatchObject({ plans: [{ key: "pro" }] });
  });

  test("the audit repairs the budget of an added feature", async () => {
    const { customer, operator, backend } = await openProduct();
    const acme = await customer("acme", { limits: { images: 50, tokens: 50 } });
    await acme("POST /usage/events", { events: [{ key: "e", feature: "images", units: 7 }] });
    await acme("POST /jobs", { key: "a", feature: "images", units: 2 });
    await acme("POST /jobs", { key: "b", units: 9 });
    await backend.patchRow((await backend.readAll("budgets"))[0]!._id, { usedUnits: 0 });
    expect(await operator("POST /ops/audit")).toMatchObject({ budgets: 2, repaired: 1 });
    expect(await acme("GET /usage?feature=images")).toMatchObject({ usedUnits: 7, heldUnits: 2 });
  });
});

describe("customers", () => {
  test("concurrent upserts create one customer", async () => {
    const { service } = await openProduct({ concurrency: 4 });
    const saved = await Promise.all(
      Array.from({ length: 12 }, () => service("PUT /customers/acme", { name: "Acme" })),
    );
    expect(saved.filter(({ created }) => created)).toHaveLength(1);
    expect(new Set(saved.map(({ customer }) => customer.accountId)).size).toBe(1);
    expect(await service("GET /customers")).toMatchObject({
      customers: [{ externalId: "acme", name: "Acme" }],
    });
  });

  test("ids with special characters work in the path and in the header", async () => {
    const { service, client, secret } = await openProduct();
    for (const id of ["auth0|42", "a+b@example.com", "a/b c", "100%", "März 東京"]) {
      const encoded = encodeURIComponent(id);
      expect(normalizeRequestPath(`/api/v1/customers/${encoded}`).kind).toBe("plain");
      const { customer } = await service(`PUT /customers/${encoded}`, { limits: { tokens: 1 } });
      expect(customer.externalId).toBe(id);
      expect(await client(secret, encoded)("GET /usage")).toMatchObject({ accountId: customer.accountId });
    }
    for (const [header, status] of [
      ["auth0|42", 200],
      ["a+b@example.com", 200],
      ["100%", 400],
      ["März", 400],
      ["", 400],
      ["nobody", 404],
    ] as const) {
      expect([header, (await client(secret, header)("GET /usage")).status]).toEqual([header, status]);
    }
  });

  test("deletion waits for running jobs, keeps the ledger, refuses new keys and frees the id", async () => {
    const { customer, service, operator, backend } = await openProduct();
    const acme = await customer("acme", { limits: { tokens: 9 } });
    const { job } = await acme("POST /jobs", { key: "k", units: 5 });
    expect(await service("DELETE /customers/acme")).toMatchObject({ code: "customer_conflict" });
    await acme(`POST /jobs/${job.id}/settle`, { outcome: "completed", usedUnits: 5 });
    expect(await service("DELETE /customers/acme")).toMatchObject({ removed: true });
    expect(await acme("GET /usage")).toMatchObject({ status: 404 });
    expect(await operator(`POST /accounts/${acme.accountId}/keys`)).toMatchObject({ status: 400 });
    expect(await backend.readAll("entries")).toMatchObject([{ units: 5 }]);
    expect((await customer("acme", {})).accountId).not.toBe(acme.accountId);
  });
});

describe("service keys", () => {
  test("can be listed, rotated and revoked, and each step is audited", async () => {
    const { operator, service, client, backend, secret } = await openProduct();
    const {
      serviceKeys: [{ id }],
    } = await operator("GET /service-keys");
    const rotated = client((await operator(`POST /service-keys/${id}/rotate`)).secret);
    expect([(await service("GET /customers")).status, (await rotated("GET /customers")).status]).toEqual([
      401, 200,
    ]);
    await operator(`DELETE /service-keys/${id}`);
    expect(await rotated("GET /customers")).toMatchObject({ status: 401 });
    const audit = await backend.readAll("audit");
    expect(audit).toMatchObject(
      ["api_key_created", "feature_saved", "api_key_rotated", "api_key_revoked"].map((action) => ({
        action,
      })),
    );
    expect(JSON.stringify([audit, await backend.readAll("apiKeys")])).not.toContain(secret);
  });

  test("the wrong kind of key gets an error that names the right kind", async () => {
    const { operator, service, customer, client } = await openProduct();
    const { secret } = await operator(`POST /accounts/${(await customer("acme", {})).accountId}/keys`);
    const needs = (status: number, kind: string) => ({ status, detail: expect.stringContaining(kind) });
    expect(await service("GET /models")).toMatchObject(needs(403, "operator key"));
    expect(await service("GET /usage")).toMatchObject(needs(400, "Holdfast-Customer"));
    expect(await operator("GET /customers")).toMatchObject(needs(403, "service key"));
    expect(await operator("GET /usage")).toMatchObject(needs(401, "service key"));
    expect(await client(secret)("PUT /customers/acme", { limits: { tokens: null } })).toMatchObject(
      needs(403, "service key"),
    );
    expect(await client(secret, "acme")("GET /usage")).toMatchObject(needs(403, "service key"));
    expect(
      await client(secret)("POST /usage/events", { events: [{ key: "k", units: 1, customer: "acme" }] }),
    ).toMatchObject(needs(403, "service key"));
  });

  test("a customer cannot change the service's job or claim its idempotency keys first", async () => {
    const { customer, ownKey } = await openProduct();
    const acme = await customer("acme", { limits: { tokens: 100 } });
    const own = await ownKey(acme);
    await own("POST /jobs", { key: "next", units: 10 });
    await own("POST /usage/events", { events: [{ key: "next", units: 0 }] });
    expect(resultStatuses(await acme("POST /usage/events", { events: [{ key: "next", units: 5 }] }))).toEqual(
      ["recorded"],
    );
    const { job, status } = await acme("POST /jobs", { key: "next", units: 10 });
    expect(status).toBe(201);
    const attempts = {
      charge: { step: 1, units: 0, fence: 1 },
      settle: { outcome: "cancelled" },
      heartbeat: { takeOver: true },
      extend: { units: 1, fence: 1 },
      kill: {},
    };
    const responses = await Promise.all(
      Object.entries(attempts).map(([action, body]) => own(`POST /jobs/${job.id}/${action}`, body)),
    );
    expect(responses.map((response) => response.status)).toEqual([403, 403, 403, 403, 403]);
    expect((await own(`GET /jobs/${job.id}`)).job).toEqual(job);
  });

  test("concurrent calls for different customers are each applied to the right customer", async () => {
    const { customer } = await openProduct();
    const clients = [
      await customer("a", { limits: { tokens: 99 } }),
      await customer("b", { limits: { tokens: 99 } }),
    ];
    await Promise.all(
      Array.from({ length: 20 }, (_, index) =>
        clients[index % 2]!("POST /jobs", { key: `k${index}`, units: 1 + (index % 2) }),
      ),
    );
    expect(await Promise.all(clients.map((each) => each("GET /usage")))).toMatchObject([
      { heldUnits: 10 },
      { heldUnits: 20 },
    ]);
  });
});

test("any address that can receive mail is accepted", async () => {
  const { service, operator } = await openProduct();
  const valid = ["r&d@example.com", "josé@example.com", "a=b/c#d@example.com", '"a b@c"@example.com'];
  valid.push("用户@例子.广告", "a@example.xn--p1ai", "a@[192.0.2.1]", "a..b.@example.jp", "root@intranet");
  const invalid = ["", "ada", "@example.com", "a@", "a b@example.com", "a@b@example.com", "a@example..com"];
  invalid.push(
    "Ada <a@example.com>",
    "a@example.com,b",
    "a\nb@example.com",
    `${"a".repeat(250)}@example.com`,
  );
  for (const email of valid) {
    expect(await service("PUT /customers/acme", { email })).toMatchObject({ customer: { email } });
    expect(await operator("POST /accounts", { name: "Acme", email })).toMatchObject({ account: { email } });
  }
  for (const email of invalid)
    expect(await service("PUT /customers/acme", { email })).toMatchObject({
      errors: [{ path: "email" }],
    });
});

test("a customer's usage includes the clicks of the cycle", async () => {
  const { customer, service, backend } = await openProduct();
  const { accountId } = await customer("acme", { limits: { tokens: 5 } });
  await ledgerHelpers(backend as unknown as Backend).clicks(accountId, 3);
  expect((await service("GET /customers/acme")).usage).toMatchObject([
    { feature: "images" },
    { feature: "tokens", usedUnits: 0 },
    { feature: "clicks", usedUnits: 3, limitState: "unlimited" },
  ]);
});
