import { afterAll, expect, expectTypeOf, test } from "vitest";
import { ROUTES } from "../../../lib/sdk/api.generated.ts";
import { type Customer, Holdfast, type Operations } from "../../../lib/sdk/index.ts";
import { routes } from "../../../lib/server/api/router.ts";
import { startProxiedHoldfast } from "./holdfast-server.ts";

const holdfast = await startProxiedHoldfast();
const { operator } = holdfast;
afterAll(() => holdfast.close());

test("every route is reachable, with each of its fields in the right part of the request", async () => {
  expect(Object.keys(ROUTES).toSorted()).toEqual(routes.map(({ operationId }) => operationId).toSorted());
  for (const { operationId, method, path, query, body, fileType } of routes) {
    const inPath = Array.from(path.matchAll(/\{(\w+)\}/g), ([, name]) => name!);
    const inQuery = Object.keys(query.shape);
    const inBody = Object.keys(body?.shape ?? {}).filter((name) => !inPath.includes(name));
    const names = [...inPath, ...inQuery, ...inBody, ...(fileType ? ["file"] : [])];
    let sent;
    const client = new Holdfast({
      baseUrl: "http://127.0.0.1",
      apiKey: "key",
      fetch(url, init) {
        const { pathname, searchParams } = new URL(url);
        sent = [init.method, pathname, [...searchParams.keys()], init.body];
        return Promise.resolve(Response.json({}));
      },
    });
    const filled = (fields: string[]) => Object.fromEntries(fields.map((name) => [name, "x"]));
    await client.call(operationId as keyof Operations, filled(names));
    expect(sent, `${operationId} request`).toEqual([
      method,
      `/api/v1${path.replaceAll(/\{\w+\}/g, "x")}`,
      inQuery,
      fileType ? "x" : body && JSON.stringify(filled(inBody)),
    ]);
  }
});

test("uploads and downloads files", async () => {
  const { client, customer } = await holdfast.createCustomer(10);
  const file = "code,target,title\nkoeln,https://example.com/,Köln";
  await client.call("importLinks", { customer, file, dryRun: "true" });
  expect((await client.links.list({ customer })).links).toEqual([]);
  await client.call("importLinks", { customer, file });
  const linkId = (await client.links.list({ customer })).links[0]!.id;

  expect(await client.call("exportLinks", { customer, bom: "true" })).toMatch(/^\uFEFF.*Köln/s);
  expect(await client.call("getQrSvg", { customer, linkId })).toContain("<svg");
  expect((await client.call("getQrPng", { customer, linkId })).slice(0, 2)).toEqual(
    Uint8Array.of(0x89, 0x50),
  );
  await client.run({ customer, units: 3 }, (job) => job.charge(3));
  const oneLine = await client.call("listEntries", { customer, feature: "tokens", format: "ndjson" });
  expect(JSON.parse(oneLine)).toMatchObject({ units: 3 });
  await expect(client.call("getStatement", { customer: "nobody", format: "csv" })).rejects.toMatchObject({
    code: "not_found",
  });
});

test("iterates over all pages of a filtered list", async () => {
  const { client } = await holdfast.createCustomer(0);
  const ids = ["page_a", "page_b", "page_c", "page_d", "page_e"];
  for (const id of ids) await client.customers.getOrCreate(id);
  const found = [];
  for await (const customer of client.iterate("listCustomers", { query: "page_", limit: 2 })) {
    expectTypeOf(customer).toExtend<Customer>();
    found.push(customer.externalId);
  }
  expect(found).toEqual(ids);
  // @ts-expect-error Not a list.
  await expect(client.iterate("getUsage", {}).next()).rejects.toThrow(TypeError);
});

test("a repeated sign-up creates one customer and never downgrades it", async () => {
  const { client } = await holdfast.createCustomer(0);
  for (const key of ["free", "pro"])
    await operator.call("putPlan", { key, name: key, limits: { tokens: 5 } });
  const signUp = () => client.customers.getOrCreate("auth0|7", { plan: "free", name: "New" });
  expect(
    (await Promise.all(Array.from({ length: 10 }, signUp))).filter(({ created }) => created),
  ).toMatchObject([{ customer: { plan: "free", name: "New" } }]);

  const { customer } = await client.customers.upsert("auth0|7", { plan: "pro", name: "Paying" });
  holdfast.responsesToDrop.add("auth0%7C7");
  expect(await signUp()).toEqual({ customer, created: false });

  await expect(client.customers.getOrCreate("typo", { plan: "fre" })).rejects.toThrow(/fre/);
  await expect(client.customers.get("typo")).rejects.toMatchObject({ code: "not_found" });
});

test("a key is not created twice when the response is lost", async () => {
  holdfast.responsesToDrop.add("service-keys");
  await expect(operator.call("createServiceKey", { name: "Once" })).rejects.toMatchObject({
    code: "connection_failed",
  });
  const { serviceKeys } = await operator.call("listServiceKeys", {});
  expect(serviceKeys.filter(({ name }) => name === "Once")).toHaveLength(1);
});

test("the type of a price narrows by its fields", () => {
  type Price = NonNullable<Operations["getPlan"]["output"]["plan"]["prices"]>[string];
  const tiersOf = (price: Price) => (typeof price !== "string" && "tiers" in price ? price.tiers : []);
  expectTypeOf(tiersOf).returns.toEqualTypeOf<{ upTo: number | null; price: string }[]>();
});
