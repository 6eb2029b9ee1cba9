import { expect, test } from "vitest";
import { routes } from "../../../../lib/server/api/router.ts";
import { openProduct, openReceiver, resultStatuses } from "../../../helpers/product.ts";

const names = (count: number): string[] => Array.from({ length: count }, (_, index) => index.toString(36));
const fields = (count: number, value: unknown): object =>
  Object.fromEntries(names(count).map((name) => [name, value]));

const plan = { name: "Pro", limits: {}, currency: "USD" };
const cap = { key: "seat", units: 1, per: "day", by: "member" };

test("a list or an object that is too large for the database gets a 400 that names it", async () => {
  const { operator, service, customer } = await openProduct();
  const ada = await customer("ada", {});
  const cases = [
    [ada, "POST /jobs", { key: "a", units: 1, metadata: fields(1_025, "") }, "metadata"],
    [ada, "POST /jobs/preview", { units: 1, metadata: fields(1_025, "") }, "metadata"],
    [service, "POST /customers/ada/keys", { metadata: fields(1_025, "") }, "metadata"],
    [service, "PUT /customers/ada", { limits: fields(1_025, 1) }, "limits"],
    [service, "PUT /customers/ada", { addOns: fields(1_025, 1) }, "addOns"],
    [operator, "PUT /plans/pro", { ...plan, prices: fields(1_025, "1") }, "prices"],
    [operator, "PUT /plans/pro", { ...plan, stripePriceIds: names(8_193) }, "stripePriceIds"],
    [operator, "PATCH /plans/pro", { flags: fields(1_025, null) }, "flags"],
    [
      operator,
      "PUT /price-list",
      { plans: { pro: { ...plan, caps: [{ ...cap, overrides: fields(8_193, 1) }] } } },
      "plans.pro.caps.0.overrides",
    ],
  ] as const;
  for (const [client, line, body, path] of cases)
    expect.soft(await client(line, body), line).toMatchObject({ status: 400, errors: [{ path }] });
});

test("an object with as many fields as the database allows is accepted", async () => {
  const { operator } = await openProduct();
  await operator("PUT /plans/pro", plan);
  expect(await operator("PATCH /plans/pro", { flags: fields(1_024, null) })).toMatchObject({ status: 200 });
});

test("an event that is too large for the database fails alone", async () => {
  const ada = await (await openProduct()).customer("ada", { limits: { tokens: null } });
  const events = [
    { key: "a", units: 1, metadata: fields(1_025, "") },
    { key: "b", units: 1 },
  ];
  const response = await ada("POST /usage/events", { events });
  expect(resultStatuses(response)).toEqual(["invalid", "recorded"]);
  expect(response.results[0].reason).toMatch(/^metadata: /);
});

test("every list answers a cursor that it did not return with a 400 that names the cursor", async () => {
  const { operator, service, customer, client: clientOf } = await openProduct();
  const ada = await customer("ada", {});
  const portal = clientOf(
    new URL((await service("POST /customers/ada/portal-sessions", {})).url).hash.slice(1),
  );
  const clients: Record<string, typeof service> = { account: ada, operator, portal };
  const { endpoint } = await operator("POST /webhook-endpoints", {
    url: (await openReceiver()).url,
    events: ["balance.low"],
  });
  const ids: Record<string, string> = { externalId: "ada", endpointId: endpoint.id };
  const queries: Record<string, string> = {
    "/ops/links/search": "&query=example.com",
    "/ops/evidence": `&accountId=${ada.accountId}`,
  };
  // These have the form of an index key, with a last value that the database does not accept.
  const keys = ['{"$a":1}', '{"é":1}', String.raw`"\ud800"`].flatMap((value) =>
    ["1,", "1,1,", "1,1,1,"].map((between) => `["${ada.accountId}",${between}${value}]`),
  );
  const cursors = ["abc", ...keys.map((key) => Buffer.from(encodeURIComponent(key)).toString("base64url"))];
  // The cursor of a quantity's items is an item's id, which can be any text.
  const lists = routes.filter(
    ({ operationId, query }) => "cursor" in query.shape && operationId !== "listQuantityItems",
  );
  expect(lists.length).toBeGreaterThan(15);
  for (const { path, auth } of lists) {
    const client = clients[auth] ?? service;
    const filled = path.replaceAll(/\{(\w+)\}/g, (_, name: string) => ids[name] ?? ada.accountId);
    for (const cursor of cursors) {
      const { status, errors } = await client(`GET ${filled}?cursor=${cursor}${queries[path] ?? ""}`);
      expect.soft([status, errors?.[0].path], `${path} ${cursor}`).toEqual([400, "cursor"]);
    }
  }
});
