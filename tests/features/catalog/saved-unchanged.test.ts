// Whatever is read and then saved unchanged stays as it was.
import { omit } from "convex-helpers";
import { expect, test } from "vitest";
import { DAY_MS } from "../../../lib/shared/durations.ts";
import { fee, included, openSeller, price, START_MS, type Seller } from "../pricing/plan-edits/seller.ts";

type Request = readonly [route: string, body?: object];

const TABLES = [
  "settings",
  "plans",
  "priceTerms",
  "earlierTerms",
  "keptTerms",
  "packs",
  "kinds",
  "models",
  "webhookEndpoints",
];

/** Sends the requests that `readAll` builds from the seller's reads. Returns the rows before and after them. */
async function saveBack(before: Request[], readAll: (seller: Seller) => Promise<Request[]>) {
  const seller = await openSeller();
  const { ok, operator, backend } = seller;
  await seller.subscriber("starter");
  for (const [route, body] of before) await ok(operator(route, body));
  const rows = () => Promise.all(TABLES.map((table) => backend.readAll(table)));
  const [stored, requests] = [await rows(), await readAll(seller)];
  expect(requests).not.toEqual([]);
  for (const [route, body] of requests) await ok(operator(route, body));
  return [stored, await rows()];
}

const SETTINGS = ["overdueBlockDays", "checkout", "allowLinkFallbacks", "enforceKindeClickLimits"];

test.each([
  { checkout: {} },
  { overdueBlockDays: 14 },
  { overdueBlockDays: null },
  { allowLinkFallbacks: true, enforceKindeClickLimits: false, checkout: { invoicePacks: true } },
])("the settings, after %j", async (chosen) => {
  const [stored, saved] = await saveBack([["PUT /ops/settings", chosen]], async ({ operator }) => {
    const read = await operator("GET /ops/settings");
    return [SETTINGS, [...SETTINGS, "blocksKindeCustomers"]].map((names) => [
      "PUT /ops/settings",
      Object.fromEntries(names.map((name) => [name, read[name]])),
    ]);
  });
  expect(saved).toEqual(stored);
});

test.each([
  ["another setting changes in the read", { enforceKindeClickLimits: false }, true, false],
  ["the days change in the read", { overdueBlockDays: 7 }, true, true],
  ["the default is sent alone", { overdueBlockDays: 14 }, false, true],
])("if %s, it is saved", async (_, change, isInRead, blocksKindeCustomers) => {
  const { operator } = await openSeller();
  const { overdueBlockDays, checkout, allowLinkFallbacks, enforceKindeClickLimits } =
    await operator("GET /ops/settings");
  const read = { overdueBlockDays, checkout, allowLinkFallbacks, enforceKindeClickLimits };
  expect(await operator("PUT /ops/settings", { ...(isInRead && read), ...change })).toMatchObject({
    ...change,
    blocksKindeCustomers,
  });
});

test.each<[string, object]>([
  ["a new plan", { description: "For teams", order: 2, rollover: { tokens: 2 }, flags: { sso: true } }],
  ["an edit that waits", { ...fee("30"), ...included(400) }],
  ["a removed price", price(null)],
  ["a cap", { caps: [{ key: "daily", feature: "tokens", units: 50, per: "day" }] }],
])("every plan, after %s", async (_, edit) => {
  const [stored, saved] = await saveBack([["PATCH /plans/starter", edit]], async ({ operator }) =>
    (await operator("GET /plans")).plans.flatMap((plan: { key: string }) => [
      [`PUT /plans/${plan.key}`, plan],
      [`PATCH /plans/${plan.key}`, omit(plan, ["key"])],
    ]),
  );
  expect(saved).toEqual(stored);
});

const image = { feature: "tokens", units: 40 };
const model = { protocol: "openai", baseUrl: "http://127.0.0.1:9/v1", maxOutputTokens: 100 };

test.each<[list: string, save: string, readOnly: string[], before: Request[]]>([
  [
    "packs",
    "PUT /packs",
    ["key"],
    [["PUT /packs/big", { units: 5000, amount: "50", currency: "USD", expiresAfterDays: 30 }]],
  ],
  [
    "kinds",
    "PUT /kinds",
    ["key", "next"],
    [
      ["PUT /kinds/image", image],
      ["PUT /kinds/image", { ...image, units: 50, fromMs: START_MS + DAY_MS }],
    ],
  ],
  [
    "models",
    "PUT /models",
    [],
    [
      ["PUT /models/plain", model],
      [
        "PUT /models/tools",
        { ...model, minOutputTokens: 20, weights: { output: "3" }, providerTools: { toolSearch: {} } },
      ],
    ],
  ],
])("all %s", async (list, save, readOnly, before) => {
  const [stored, saved] = await saveBack(before, async ({ operator }) =>
    (await operator(`GET /${list}`))[list].map((item: Record<string, string>) => [
      `${save}/${item["key"] ?? item["name"]}`,
      omit(item, readOnly),
    ]),
  );
  expect(saved).toEqual(stored);
});

test("a webhook endpoint", async () => {
  const created: Request = ["POST /webhook-endpoints", { url: "http://127.0.0.1:9/hooks" }];
  const [stored, saved] = await saveBack([created], async ({ operator }) => {
    const [{ id, url, events, thresholds, disabled }] = (await operator("GET /webhook-endpoints")).endpoints;
    return [[`PATCH /webhook-endpoints/${id}`, { url, events, thresholds, enabled: disabled === null }]];
  });
  expect(saved).toEqual(stored);
});
