import { createElement } from "react";
import { renderToStaticMarkup } from "react-dom/server";
import { expect, test } from "vitest";
import { StatementLines } from "../../../app/components/statements/statement-lines.tsx";
import { portalStatusOf } from "../../../app/billing/usage/status.ts";
import { KindePlans } from "../../../app/components/billing/kinde-plans.tsx";
import { describePlanPricing, type PlanTerms } from "../../../lib/rules/dashboard/price-sentence.ts";
import type { Display } from "../../../lib/shared/unit-text.ts";
import { openProduct } from "../../helpers/product.ts";
import { openStripeShop, PLANS } from "../../helpers/stripe-shop.ts";

const CREDITS = { decimals: 3 };
const DOLLARS = { decimals: 6, currency: "USD" };

test("a display is kept if a request omits it, and null removes it from the row", async () => {
  const { operator, backend } = await openProduct();
  const put = async (body: object) => (await operator("PUT /features/credits", body)).feature;
  const push = async (credits: object) =>
    (await operator("PUT /price-list", { features: { credits } })).changes[0];
  const feature = { key: "credits", name: "Credits" };
  expect(await put({ name: "Coins", display: DOLLARS })).toEqual({
    ...feature,
    name: "Coins",
    display: DOLLARS,
  });
  expect(await put({ name: "Credits" })).toEqual({ ...feature, display: DOLLARS });
  expect(await push({ name: "Credits" })).toMatchObject({ action: "none" });
  expect(await push({ display: CREDITS })).toMatchObject({
    action: "update",
    fields: [
      { path: ["display", "decimals"], before: 6, after: 3 },
      { path: ["display", "currency"], before: "USD" },
    ],
  });
  expect((await operator("GET /features")).features).toContainEqual({ ...feature, display: CREDITS });
  expect(await put({ display: null })).toEqual(feature);
  expect(JSON.stringify(await backend.readAll("features"))).not.toContain("display");
  expect(await backend.readAll("audit")).toContainEqual(
    expect.objectContaining({
      details: { ...feature, decimals: 3, decimalsBefore: 6, currencyBefore: "USD" },
    }),
  );
});

test("an invalid display is refused with its cause, and nothing is saved", async () => {
  const { operator, backend } = await openProduct();
  const before = await backend.readAll("features");
  for (const [key, body, cause] of [
    ["clicks", { display: CREDITS }, "whole clicks"],
    ["seats", { kind: "quantity", display: CREDITS }, "whole items"],
    ["tokens", { display: { decimals: 10 } }, "decimals"],
    ["tokens", { display: { decimals: -1 } }, "decimals"],
    ["tokens", { display: { decimals: 1.5 } }, "decimals"],
    ["tokens", { display: { currency: "USD" } }, "decimals"],
    ["tokens", { display: { decimals: 2, currency: "usd" } }, "ISO 4217"],
    ["tokens", { display: { decimals: 2, currency: "ABC" } }, "ISO 4217"],
    ["tokens", { display: { decimals: 2, symbol: "$" } }, "symbol"],
  ] as const)
    for (const refused of [
      await operator(`PUT /features/${key}`, body),
      await operator("PUT /price-list", { features: { [key]: body } }),
    ])
      expect(refused).toMatchObject({ status: 400, detail: expect.stringContaining(cause) });
  expect(await backend.readAll("features")).toEqual(before);
});

const TIERS = {
  tiers: [
    { upTo: 1_500, price: "0.00002" },
    { upTo: null, price: "0.00001" },
  ],
};

test.each<[Display, Partial<PlanTerms>, string]>([
  [CREDITS, { included: { c: 1_000 }, prices: { c: "0.00001" } }, "1 credit included, then $0.01 each"],
  [CREDITS, { limits: { c: 50_000_000 } }, "up to 50K credits"],
  [CREDITS, { limits: { c: 50_000 } }, "up to 50 credits"],
  [CREDITS, { prices: { c: "0.000000003" } }, "credits at $3 per million"],
  [CREDITS, { prices: { c: TIERS } }, "credits at $0.02 each up to 1.5 and $0.01 each beyond"],
  [CREDITS, { prices: { c: { price: "5", perUnits: 100_000 } } }, "credits at $5 per started 100"],
  [
    CREDITS,
    { includedPerDay: { c: 2_500 }, maxOverage: { c: 500 } },
    "2.5 credits a day included, at most 0.5 more",
  ],
  [
    DOLLARS,
    { included: { c: 20e6 }, prices: { c: "0.00000125" } },
    "$20 of credits included, then $1.25 per $1 used",
  ],
  [DOLLARS, { limits: { c: 2.5e6 } }, "up to $2.50 of credits"],
  [
    DOLLARS,
    { caps: [{ key: "k", feature: "c", units: 5e6, per: "day", counts: "all" }] },
    "unlimited credits. At most $5.00 of credits per day",
  ],
])("with the display %j, the terms %j read %s", (display, terms, text) => {
  const plan = { currency: "USD", limits: { c: null }, ...terms };
  expect(describePlanPricing(plan, () => ({ name: "credits", display }))).toBe(`No monthly fee, ${text}.`);
});

test("a display changes what a customer reads, and no amount", async () => {
  const { operator, service, client, ok, stripe, signUp, deliver } = await openStripeShop();
  const display = { decimals: 2 };
  const small = { units: 500, amount: "10", currency: "USD" };
  await ok(operator("PUT /price-list", { features: { tokens: { display } }, packs: { small } }));
  await ok(operator("PUT /plans/yearly", { ...PLANS.pro, fee: { amount: "200", per: "year" } }));
  await ok(operator("POST /plans/yearly/stripe-sync"));
  await ok(operator("PATCH /ops/hosted-page", { packs: ["small"] }));
  const acme = await signUp();
  const message = () => stripe.sessionParams.get(stripe.sessions.at(-1)!.id)?.custom_text?.submit.message;
  await ok(acme.checkout({ plan: "yearly" }));
  expect(message()).toContain("10 tokens included each month, then $1 each");
  await acme.subscribe("pro");
  await deliver();
  await ok(acme.put({ caps: [{ key: "all", units: 1_250, per: "cycle" }] }));
  await acme.use(1_250);
  await acme.agree(150);
  await deliver();
  expect(message()).toMatch(/buys 5 tokens for \$10\.00 .* below 1\.5 tokens/);

  const { url } = await service("POST /customers/acme/portal-sessions", { allowPurchases: true });
  const page = client(new URL(url).hash.slice(1));
  const [usage, statement] = [await page("GET /portal/usage"), await page("GET /portal/statement")];
  expect(usage).toMatchObject({ features: [{ display, usedUnits: 1_250 }], autoTopUp: { belowUnits: 150 } });
  expect(portalStatusOf(usage, String).notices).toMatchObject([
    { title: expect.stringContaining("12.5 per cycle") },
  ]);
  expect(statement.lines).toMatchObject([{ display, units: 250, unitPrice: "0.01", total: "2.50" }]);
  expect(
    renderToStaticMarkup(
      createElement(KindePlans, { plans: [] } as never, createElement(StatementLines, { statement })),
    ).replaceAll(/(<[^>]+>)+/g, "|"),
  ).toMatch(/12\.5 in total, 10 included.*\|2\.5\|.*\$1\.00\|.*\$2\.50/);
  expect(await page("GET /portal/offers")).toMatchObject({
    featureDisplays: { tokens: display },
    packs: [{ pack: { name: "5 tokens", units: 500 } }],
  });
  expect((await page("GET /portal/payments")).purchases.newest).toMatchObject([
    { description: "5 tokens", units: 500 },
  ]);
  expect(await service("GET /offers?plans=pro")).toMatchObject({
    plans: [{ terms: "$20 a month, 10 tokens included, then $1 each." }],
    packs: [{ terms: "5 tokens prepaid, with no expiry.", units: 500 }],
  });
  expect(await acme.grants()).toEqual([500]);
});
