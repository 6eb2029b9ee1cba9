// What a save says about who gets what, and when.
import { expect, test } from "vitest";
import { fee, included, limit, openSeller, price, type Seller } from "./seller.ts";

type Effects = { code: string; message: string; needsConfirmation?: true }[];

const messagesOf = ({ effects }: { effects: Effects }) => effects.map(({ message }) => message);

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

test.each<[string, (seller: Seller) => Promise<unknown>, string, object[], boolean, string[]]>([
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
  ["an edit without customers", async () => null, "starter", [fee("30")], false, []],
])("%s", async (_title, join, key, edits, asks, lines) => {
  const seller = await openSeller();
  await join(seller);
  let effects: Effects = [];
  for (const each of edits) ({ effects } = await seller.edit(key, each));
  expect(messagesOf({ effects }).slice(2)).toEqual(lines);
  expect(effects.some((each) => each.needsConfirmation)).toBe(asks);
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
