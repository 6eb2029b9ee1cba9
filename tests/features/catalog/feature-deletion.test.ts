import { expect, test } from "vitest";
import { openPreparedShop } from "../../helpers/stripe-shop.ts";

async function openShop(kind = "metered") {
  const shop = await openPreparedShop(["feature deletion"], async ({ signUp }) => {
    await signUp();
  });
  await shop.ok(shop.operator("PUT /features/members", { name: "Members", kind }));
  return shop;
}
type Step = readonly [request: string, body?: object];
const ownLimit = (limits: object): Step => ["PUT /customers/acme", { limits }];
const crew = (fields: object): Step => ["PUT /plans/crew", { name: "Crew", currency: "USD", ...fields }];

async function run(
  { ok, operator, service, signUp }: Awaited<ReturnType<typeof openShop>>,
  steps: readonly Step[],
) {
  for (const [request, body] of steps) {
    const isService = / \/(?:customers|usage)/.test(request);
    const send = request === "POST /jobs" ? (await signUp()).own : isService ? service : operator;
    await ok(send(request, body));
  }
}

// oxfmt-ignore
test.for<[string, Step[], RegExp | null, string?]>([
  ["nothing", [], null],
  ["a plan's limit", [crew({ limits: { members: 5 } })], /plan Crew/],
  ["a plan's usage cap", [crew({ caps: [{ key: "c", feature: "members", per: "day", units: 1 }] })], /plan Crew/],
  ["an add-on", [crew({ isAddOn: true, fee: { amount: "5" }, included: { members: 1 } })], /plan Crew/],
  ["a plan that was edited since", [crew({ limits: { members: 5 } }), crew({ limits: {} })], null],
  ["an edit that a customer waits for", [crew({ limits: { members: 5 } }), ["PUT /customers/acme", { plan: "crew" }], crew({ limits: {}, effective: "next_cycle" })], /earlier terms/],
  ["a pack", [["PUT /packs/p", { feature: "members", units: 5, amount: "10", currency: "USD" }]], /pack/],
  ["a kind", [["PUT /kinds/k", { feature: "members", units: 5 }]], /kind/],
  ["a customer's limit", [ownLimit({ members: 5 })], /"acme" has its own limit/],
  ["a customer's limit that was removed", [ownLimit({ members: 5 }), ownLimit({})], null],
  ["a grant", [["PUT /customers/acme/grants/g", { feature: "members", units: 5 }]], /grant/],
  ["a usage event", [["POST /usage/events", { events: [{ key: "e", customer: "acme", feature: "members", units: 1 }] }]], /has used it/],
  ["a running job", [ownLimit({ members: 5 }), ["POST /jobs", { key: "j", feature: "members", units: 1 }], ownLimit({})], /has used it/],
  ["an item", [ownLimit({ members: 5 }), ["PUT /customers/acme/quantities/members/m"], ownLimit({})], /items/, "quantity"],
])("deleting a feature that has %s", async ([, steps, refusal, kind]) => {
  const shop = await openShop(kind);
  await run(shop, steps);
  const { code, detail = "deleted" } = await shop.operator("DELETE /features/members");
  expect(detail).toMatch(refusal ?? /^deleted$/);
  expect(code).toBe(refusal ? "feature_in_use" : undefined);
  const { features } = await shop.operator("GET /features");
  expect(features.some(({ key }: { key: string }) => key === "members")).toBe(refusal !== null);
});

test("a feature stays while a subscriber's version of a plan has it", async () => {
  const shop = await openShop();
  await run(shop, [
    crew({ fee: { amount: "5" }, included: { members: 5 } }),
    ["POST /plans/crew/stripe-sync"],
  ]);
  await (await shop.signUp()).subscribe("crew");
  await shop.deliver();
  await run(shop, [
    crew({ fee: { amount: "9" }, included: null, limits: { members: 0 }, effective: "now" }),
    crew({ limits: {} }),
  ]);
  expect((await shop.operator("DELETE /features/members")).detail).toMatch(/earlier terms/);
});

test("a built-in or unknown feature cannot be deleted", async () => {
  const { operator } = await openShop();
  expect((await operator("DELETE /features/tokens")).code).toBe("feature_in_use");
  expect((await operator("DELETE /features/nothing")).code).toBe("not_found");
});

test("a deletion removes customers' own settings for the feature, and keeps their others", async () => {
  const shop = await openShop();
  const caps = ["members", "tokens"].map((feature) => ({ key: feature, feature, per: "day", units: 1 }));
  const units = { members: 5, tokens: 7 };
  await run(shop, [
    ["PUT /customers/acme", { caps, included: units, maxOverage: units }],
    ["DELETE /features/members"],
  ]);
  await shop.backend.engine.settled();
  const { customer } = await shop.service("GET /customers/acme");
  expect([customer.caps.length, customer.included, customer.maxOverage]).toEqual([
    1,
    { tokens: 7 },
    { tokens: 7 },
  ]);
});

test("a deleted feature's key can become a quantity", async () => {
  const shop = await openShop();
  await run(shop, [
    ["DELETE /features/members"],
    ["PUT /customers/acme", { plan: "pro" }],
    ["GET /statements"],
    ["GET /customers/acme"],
    ["PUT /features/members", { kind: "quantity" }],
    ownLimit({ members: 2 }),
    ["PUT /customers/acme/quantities/members/a"],
  ]);
  expect(await shop.service("PUT /customers/acme/quantities/members/b")).toMatchObject({ count: 2 });
});
