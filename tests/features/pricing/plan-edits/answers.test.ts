// What a save says about who gets what, and when.
import { expect, test } from "vitest";
import { dashboardHelpers } from "../../../helpers/dashboard.ts";
import { formatPushReport } from "../../../../scripts/push/report.ts";
import type { StoredRow } from "../../../helpers/backend.ts";
import { fee, included, limit, openSeller, price, type Seller, STARTER } from "./seller.ts";

type Buyer = Awaited<ReturnType<Seller["subscriber"]>>;
type Effects = { code: string; message: string; needsConfirmation?: true }[];

const messagesOf = ({ effects = [] }: { effects?: Effects }) => effects.map(({ message }) => message);

test("an answer names each group, in a dry run and in the save", async () => {
  const { subscriber, onStatements, edit, operator } = await openSeller();
  await edit("starter", fee("2.50"));
  await subscriber("starter", {}, "lucky");
  await edit("starter", { ...fee("20"), ...included(3000), effective: "now" });
  await edit("starter", { ...included(2000), effective: "now" });
  for (const id of ["a", "b"]) await subscriber("starter", {}, id);
  for (const id of ["c", "d", "e"]) await onStatements("starter", {}, id);
  const change = { ...fee("30"), ...included(3000) };
  const answer = [
    "fee: $20 -> $30, included tokens: 2,000 -> 3,000",
    "New customers get this now.",
    "3 customers on statements get it at their next cycle.",
    "2 subscribers keep $20 and 2,000 tokens, and 1 keeps $2.50 and 1,000 tokens.",
    "To move them: holdfast stripe-sync --move-subscribers --plan starter",
    "To move one version, add --version 1 for $20, or --version 2 for $2.50.",
  ];
  expect(messagesOf(await operator("PATCH /plans/starter", { ...change, dryRun: true }))).toEqual(answer);
  expect(messagesOf(await edit("starter", change))).toEqual(answer);
});

test("a corrected typo names the subscriber that keeps it", async () => {
  const { subscriber, edit } = await openSeller();
  await edit("starter", fee("2.50"));
  await subscriber("starter");
  expect(messagesOf(await edit("starter", { ...fee("25"), correct: true, effective: "now" }))).toEqual([
    "fee: $2.50 -> $25",
    "New customers get this now.",
    "1 subscriber keeps $2.50.",
    "To move them: holdfast stripe-sync --move-subscribers --plan starter",
  ]);
});

const statement = (plan: string, own?: object) => (seller: Seller) => seller.onStatements(plan, own);
const subscription = (plan: string, sale?: object) => (seller: Seller) => seller.subscriber(plan, sale);

const moveOf = (plan: string) => `To move them: holdfast stripe-sync --move-subscribers --plan ${plan}`;
type Row = [string, (seller: Seller) => Promise<unknown>, string, object[], boolean, string[]];

test.each<Row>([
  [
    "a lower free limit",
    statement("free"),
    "free",
    [limit(50)],
    true,
    [
      "1 customer on statements gets it now.",
      "This is worse for 1 customer at once: limit of tokens from 100 to 50.",
    ],
  ],
  [
    "a higher free limit",
    statement("free"),
    "free",
    [limit(500)],
    false,
    ["1 customer on statements gets it now."],
  ],
  [
    "a removed flag",
    subscription("starter"),
    "starter",
    [{ flags: { sso: true } }, { flags: null }],
    true,
    ["1 subscriber gets it now.", "This is worse for 1 customer at once: flag sso from on to none."],
  ],
  [
    "a stop beside a rise",
    statement("starter"),
    "starter",
    [{ ...fee("30"), jobsPerMinute: 0 }],
    true,
    [
      "1 customer on statements gets the new jobs per minute now, and the rest at its next cycle.",
      "This is worse for 1 customer at once: jobs per minute from none to 0.",
    ],
  ],
  [
    "a lower price",
    statement("starter"),
    "starter",
    [price("0.04")],
    true,
    ["1 customer on statements gets it now, also for its usage so far."],
  ],
  [
    "a lower fee",
    statement("starter"),
    "starter",
    [fee("10")],
    false,
    ["1 customer on statements gets it at its next cycle."],
  ],
  [
    "a higher yearly fee",
    statement("yearly"),
    "yearly",
    [fee("300")],
    false,
    ["1 customer on statements gets it at its next yearly renewal."],
  ],
  [
    "a price that is edited back",
    statement("starter"),
    "starter",
    [price("0.005"), price("0.05")],
    false,
    [
      "1 customer on statements gets it at its next cycle.",
      'If the previous edit was a mistake, replace it: save this one with "correct": true and "effective": "now".',
    ],
  ],
  [
    "a higher price",
    subscription("starter"),
    "starter",
    [price("0.06")],
    false,
    [
      "1 subscriber keeps tokens at $0.05 each.",
      "To move them: holdfast stripe-sync --move-subscribers --plan starter",
    ],
  ],
  [
    "a first price",
    subscription("flat"),
    "flat",
    [price("0.05")],
    false,
    [
      "1 subscriber lacks the price of tokens. Until a move adds it, usage stops at the units that the fee bought.",
      "To move them: holdfast stripe-sync --move-subscribers --plan flat",
    ],
  ],
  [
    "more units",
    subscription("starter"),
    "starter",
    [included(2000)],
    true,
    [
      "1 subscriber gets it now.",
      "Subscribers keep these units if you raise the fee later. To sell them for more, raise it in this edit.",
    ],
  ],
  [
    "a dearer add-on",
    subscription("starter", { addOns: { extra: 2 } }),
    "extra",
    [{ ...fee("50"), ...included(9000) }],
    false,
    ["1 subscriber keeps $5 and 500 tokens.", "To move one, replace the price of its item in Stripe."],
  ],
  [
    "a first price for unlimited free usage",
    subscription("gift"),
    "gift",
    [price("0.05")],
    false,
    ["1 subscriber lacks the price of tokens. Until a move adds it, that usage stays free.", moveOf("gift")],
  ],
  [
    "a rise during a trial",
    subscription("starter", { trialDays: 14 }),
    "starter",
    [fee("30")],
    false,
    [
      "1 subscriber keeps $20.",
      `1 subscriber on a trial moves only by itself: use the customer's page, or send "prices": "current".`,
    ],
  ],
  ...[{ fee: null }, { currency: "EUR", ...fee("19") }].map((change): Row => [
    `a change that no subscription can follow: ${JSON.stringify(change)}`,
    subscription("flat"),
    "flat",
    [change],
    false,
    [
      "1 subscriber keeps $20.",
      "A move needs a fee or price in their currency. To end their payments, cancel their subscriptions.",
    ],
  ]),
  [
    "a correction that restores earlier terms",
    statement("starter"),
    "starter",
    [
      { ...fee("4.5"), ...included(1500) },
      { ...fee("45"), ...included(1500), correct: true },
    ],
    true,
    [
      "1 customer on statements gets the fee set to $20 and the included tokens set to 1,000 now, and the rest at its next cycle.",
      "This is worse for 1 customer at once: fee from $4.50 to $20 and included tokens from 1,500 to 1,000.",
    ],
  ],
  [
    "the end of a stop for an earlier version",
    subscription("capped"),
    "capped",
    [{ ...fee("30"), ...limit(2000) }, limit(0), limit(2000)],
    false,
    [
      "1 subscriber gets the limit of tokens set to 1,000 now.",
      "1 subscriber keeps 1,000 tokens and $20.",
      moveOf("capped"),
    ],
  ],
  [
    "no limit while a first price waits",
    statement("capped"),
    "capped",
    [{ ...price("0.25"), ...limit(5000) }, included(1000), limit(null)],
    false,
    [
      "1 customer on statements gets the limit of tokens set to the included units now, and the rest at its next cycle.",
    ],
  ],
  [
    "a removed price",
    statement("starter"),
    "starter",
    [price(null)],
    true,
    [
      "1 customer on statements gets it now.",
      "This is worse for 1 customer at once: maximum overage of tokens from none to 0.",
    ],
  ],
  [
    "the end of a stop beside a limit",
    async () => null,
    "starter",
    [limit(9000), { ...price(null), maxOverage: { tokens: 0 } }, { maxOverage: null }],
    true,
    ["Without a price, this gives each customer 8,000 tokens more for free, up to 9,000 tokens a cycle."],
  ],
  ["an edit without customers", async () => null, "starter", [fee("30")], false, []],
])("%s", async (_title, join, key, edits, asks, lines) => {
  const seller = await openSeller();
  await join(seller);
  let effects: Effects = [];
  for (const each of edits) ({ effects } = await seller.edit(key, each));
  expect(messagesOf({ effects }).slice(2)).toEqual(lines);
  expect(effects.some((each) => each.needsConfirmation)).toBe(asks);
});

test.each([
  ["45", fee("45"), "scheduled"],
  ["20", {}, "current"],
])("a move to a mistaken fee is named, and moving again renews at $%s", async (amount, change, status) => {
  const { subscriber, edit, move, renew } = await openSeller();
  await subscriber("starter");
  await edit("starter", fee("450"));
  await move("starter");
  const { effects } = await edit("starter", { ...change, correct: true });
  expect(effects.slice(2)).toMatchObject([
    {
      message: "1 subscriber is scheduled to move to $450. This edit does not change that move.",
      needsConfirmation: true,
    },
    {
      message:
        "To move them to the listed prices instead: holdfast stripe-sync --move-subscribers --plan starter",
    },
  ]);
  expect(await move("starter")).toMatchObject([{ status, replacesMove: true }]);
  expect(messagesOf(await edit("starter", included(900))).join()).not.toContain("$450");
  expect(await renew()).toEqual([Number(amount)]);
});

test.each<[string, (seller: Seller, acme: Buyer) => Promise<unknown>, number, number]>([
  ["of the plan", ({ move }) => move("crew"), 30, 1],
  ["of one subscriber", ({ ok }, acme) => ok(acme.edit({ prices: "current" })), 30, 1],
  [
    "that is canceled",
    async ({ ok, move }, acme) => [await move("crew"), await ok(acme.edit({ prices: "keep" }))],
    57,
    3,
  ],
  [
    "that a later fee per seat leaves alone",
    async ({ edit, move }) => [await move("crew"), await edit("crew", fee("30", { perSeat: true }))],
    30,
    1,
  ],
  [
    "that a move to a fee per seat replaces",
    async ({ edit, move }) => [
      await move("crew"),
      await edit("crew", fee("30", { perSeat: true })),
      await move("crew"),
    ],
    90,
    3,
  ],
])("three seats and a move to a flat fee %s", async (_title, act, total, seats) => {
  const seller = await openSeller();
  const acme = await seller.subscriber("crew", { seats: 3 });
  await seller.edit("crew", fee("30", { perSeat: false }));
  await act(seller, acme);
  await seller.deliver();
  expect([await seller.renew(), (await acme.get()).seats]).toEqual([[total], seats]);
});

test.each<[string, object]>([
  ["starter", { ...fee("30"), ...included(2000), subscribers: "all" }],
  ["starter", included(null)],
  ["flat", price("0.05")],
  ["capped", { ...price("0.05"), ...included(1000), ...limit(null) }],
  ["capped", { ...fee("30"), limits: { images: 10 } }],
])("subscribers of %s are not said to gain units from %j", async (key, change) => {
  const { subscriber, edit } = await openSeller();
  await subscriber(key);
  expect((await edit(key, change)).effects).not.toContainEqual(expect.objectContaining({ code: "note" }));
});

test("the advice for a typo bills no usage so far above the price before it", async () => {
  const { onStatements, edit } = await openSeller();
  const acme = await onStatements("metered");
  await acme.spend(1000);
  await edit("metered", price("0.006"));
  expect(messagesOf(await edit("metered", { ...price("0.06"), dryRun: true })).at(-1)).toBe(
    'If the previous edit was a mistake, replace it: save this one with "correct": true.',
  );
  await edit("metered", { ...price("0.06"), correct: true });
  expect(await acme.total()).toBe("50.00");
});

test("a subscriber keeps its overage with a price that the plan removes", async () => {
  const { subscriber, edit } = await openSeller();
  const acme = await subscriber("starter");
  const { effects } = await edit("starter", price(null));
  expect([await acme.room(), effects.some(({ code }: Effects[0]) => code === "takes_away")]).toEqual([
    null,
    false,
  ]);
});

test("a push that drops only a price asks before the limit becomes free", async () => {
  const { operator, edit } = await openSeller();
  await edit("starter", limit(9000));
  const starter = { name: "starter", currency: "USD", ...fee("20"), ...included(1000), ...limit(9000) };
  const { changes } = await operator("PUT /price-list", { plans: { starter }, dryRun: true });
  expect(changes[0].effects.at(-1)).toMatchObject({
    message: expect.stringContaining("8,000 tokens more"),
    needsConfirmation: true,
  });
});

test("a push prints a price, and its warnings, in the shown unit", async () => {
  const { operator, edit } = await openSeller();
  await operator("PUT /features/tokens", { name: "Credits", display: { decimals: 2 } });
  await edit("starter", { ...price("0.001"), ...included(2000) });
  const starter = { name: "starter", currency: "USD", ...fee("20"), ...included(1000) };
  const report = formatPushReport(
    await operator("PUT /price-list", { plans: { starter }, dryRun: true }),
    "",
  );
  expect(report).toMatch(/Warning: plan starter: .* 0\.10? each/);
  expect(report).not.toContain("0.001");
});

test("amounts are in the seller's shown unit", async () => {
  const { subscriber, edit, operator } = await openSeller();
  await operator("PUT /features/tokens", { name: "Credits", display: { decimals: 3 } });
  await subscriber("starter");
  expect(messagesOf(await edit("starter", { ...fee("30"), ...included(2500) }))).toEqual(
    expect.arrayContaining([
      "fee: $20 -> $30, included credits: 1 -> 2.5",
      "1 subscriber keeps $20 and 1 credit.",
    ]),
  );
});

test.each([
  [{ units: 50 }, ["This is worse for 1 customer at once: rate of Image from 40 tokens to 50 tokens."]],
  [{ units: 30 }, []],
  [{ units: 50, fromMs: Date.UTC(2027, 0) }, []],
])("a kind's rate of %j says %j", async (rate, lines) => {
  const { onStatements, operator } = await openSeller();
  await onStatements("starter");
  await onStatements("crew", {}, "without-tokens");
  const kind = { name: "Image", feature: "tokens", units: 40 };
  await operator("PUT /kinds/image", kind);
  const pushed = await operator("PUT /price-list", { kinds: { image: { ...kind, ...rate } }, dryRun: true });
  const saved = await operator("PUT /kinds/image", { ...kind, ...rate });
  expect([messagesOf(pushed.changes[0]), messagesOf(saved)]).toEqual([lines, lines]);
});

test("the kind's dialog says who a later rate is worse for, and from when", async () => {
  const { onStatements, operator, backend } = await openSeller();
  await onStatements("starter");
  await operator("PUT /kinds/image", { name: "Image", feature: "tokens", units: 40 });
  const effectsOf = (units: number, fromMs = Date.UTC(2027, 0)) =>
    dashboardHelpers(backend).query("kinds:effectsOfRate", { key: "image", units, per: 1, fromMs });
  expect(await effectsOf(50)).toMatchObject([
    { customers: 1, message: expect.stringContaining("2027-01-01") },
  ]);
  expect(await effectsOf(30)).toEqual([]);
  await expect(effectsOf(50, 1e17)).rejects.toMatchObject({ data: { code: "invalid" } });
});

test.each<[string, object, string[]]>([
  ["units", included(400), ["1 subscriber gets it at its next cycle."]],
  [
    "units and a flag",
    { ...included(400), flags: { sso: true } },
    [
      "1 subscriber gets the new flag sso now.",
      "1 subscriber gets the new flag sso now, and the rest at its next cycle.",
    ],
  ],
])(
  "an edit of %s does not count a subscriber for the units that it has of its own",
  async (_title, change, messages) => {
    const { subscriber, edit } = await openSeller();
    await (await subscriber("starter")).put(included(5000));
    await subscriber("starter", {}, "plain");
    const { effects } = await edit("starter", change);
    expect(effects.slice(2).map(({ message }: { message: string }) => message)).toEqual(messages);
  },
);

test.each<[string, object, object, string | undefined]>([
  ["omits a limit", limit(5000), {}, "The price list omits the limit of tokens, so this lifts it."],
  [
    "omits other controls",
    { maxOverage: { tokens: 50 }, maxRunningJobs: 2 },
    {},
    "The price list omits the maximum overage of tokens and maximum of running jobs, so this lifts them.",
  ],
  ["lifts a limit in so many words", limit(5000), limit(null), undefined],
  ["raises a limit", limit(5000), limit(9000), undefined],
  ["omits a limit that was never set", { flags: { sso: false } }, {}, undefined],
])(
  "a push that %s asks only about what it lifts without saying so",
  async (_title, stored, file, question) => {
    const { onStatements, edit, operator } = await openSeller();
    await edit("starter", stored);
    await onStatements("starter");
    const plans = { starter: { name: "starter", ...STARTER, ...file } };
    const [{ effects }] = (await operator("PUT /price-list", { plans, dryRun: true })).changes;
    expect(effects.find((each: { needsConfirmation?: true }) => each.needsConfirmation)?.message).toBe(
      question,
    );
  },
);

test("the audit log has subscribers only if the request had it", async () => {
  const { subscriber, edit, backend } = await openSeller();
  await subscriber("starter");
  for (const each of [fee("10"), included(3000), fee("30"), { ...included(4000), subscribers: "all" }])
    await edit("starter", each);
  const entries = await backend.readAll<StoredRow & { details: Record<string, unknown> }>("audit");
  expect(entries.filter(({ details }) => details["subscribers"] === "all")).toMatchObject([
    { details: { included: expect.stringContaining("4000") } },
  ]);
});
