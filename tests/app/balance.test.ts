import { createElement, type ReactElement } from "react";
import { renderToStaticMarkup } from "react-dom/server";
import { expect, test } from "vitest";
import { Balance } from "../../app/components/billing/balance.tsx";
import { viewJob } from "../../lib/rules/gate/job-view.ts";
import { makeJob } from "../features/gate/rules/fixtures.ts";

const cycle = { name: "2026-10", startMs: 0, endMs: 1 };
/** A job holds 9,000 of a limit of 10,000. */
const USAGE = {
  cycle,
  limit: { limitUnits: 10_000 },
  usedUnits: 0,
  heldUnits: 9_000,
  freeUnits: 1_000,
  remainingUnits: 10_000,
  included: null,
  grants: [],
  caps: [],
  prepaidUnits: 0,
  prepaidUsedUnits: 0,
  lateUnits: 0,
  overCapUnits: 0,
  isPriced: false,
};
const ALL_HELD = { heldUnits: 10_000, freeUnits: 0 };
const PACK = { units: 500, usedUnits: 0, heldUnits: 500, expiresAtMs: null };

const textOf = (balance: ReactElement) =>
  renderToStaticMarkup(balance)
    .replaceAll(/(?:<[^>]*>|\s)+/g, " ")
    .trim();

// oxfmt-ignore
test.each<[string, object, number, RegExp]>([
  ["has spent nothing", {}, 0, /^10,000 tokens left 1,000 available now.* 9,000 held/],
  ["has spent 4,000", {}, 4_000, /^6,000 tokens left 1,000 available now.* 9,000 held.* 6,000 of 10,000 left/],
  ["holds everything", ALL_HELD, 4_000, /^6,000 tokens left 0 available now/],
  ["has reached a pack", { ...ALL_HELD, grants: [PACK], remainingUnits: 10_500 }, 10_200, /^300 tokens left.* 0 of 10,000 left.* 300 of 500 left/],
  ["has reached billed units", { isPriced: true, included: { units: 1_000, usedUnits: 0 } }, 4_000, /^0 tokens left.* 0 of 1,000 left/],
  ["has no limit", { limit: { limitUnits: null }, remainingUnits: null, freeUnits: null }, 4_000, /^0 tokens used.* 4,000 spent/],
])("the balance beside a running job that %s", (_name, change, usedUnits, text) => {
  const running = [viewJob("job", makeJob({ cycle: cycle.name, usedUnits }))];
  const balance = createElement(Balance, { usage: { ...USAGE, ...change, running }, feature: { name: "Tokens" } });
  expect(textOf(balance)).toMatch(text);
});

// oxfmt-ignore
test.each<[string, object, number, number, RegExp]>([
  ["is in its grace period", {}, 10_000, 10_000, /^1,000 tokens left.* Included.* Limit/],
  ["has lost only its overage", { isBlocked: true }, 10_000, 1_000, /^1,000 tokens left(?!.* Limit).* Included 1,000 of 1,000 left/],
  ["has a limit below its included units", { isBlocked: true }, 500, 500, /^500 tokens left.* Limit/],
  ["has its plan withheld", { isBlocked: true, isPlanWithheld: true }, 10_000, 0, /^0 tokens left(?!.* (?:Limit|Included)).* Period ends/],
])("the balance of a debtor that %s shows only what it can use", (_name, overdue, limitUnits, remainingUnits, text) => {
  const priced = { isPriced: true, included: { units: 1_000, usedUnits: 0 }, heldUnits: 0 };
  const usage = { ...USAGE, ...priced, limit: { limitUnits }, remainingUnits, freeUnits: remainingUnits };
  expect(textOf(createElement(Balance, { usage, overdue, feature: { name: "Tokens" } } as never))).toMatch(text);
});
