// A confirmed price move gives subscribers only the terms that its dry run showed.
import { expect, test } from "vitest";
import { previewIdOf } from "../../../../lib/rules/subscriptions/price-move.ts";
import { dashboardHelpers } from "../../../helpers/dashboard.ts";
import { fee, included, limit, openSeller, price } from "./seller.ts";

const MOVE = "POST /plans/starter/move-subscribers";

test.each<[string, object[], number]>([
  ["another fee", [fee("300")], 20],
  ["another price", [price("0.50")], 20],
  ["other units", [included(1)], 20],
  ["no edit", [], 30],
  ["a flag and a limit of billed usage", [{ flags: { sso: true }, ...limit(90_000) }], 30],
  ["a fee that is typed back", [fee("300"), fee("30")], 30],
])(
  "after %s since the dry run, the subscriber renews at the fee that was confirmed, or its own",
  async (_title, edits, total) => {
    const { subscriber, edit, operator, renew } = await openSeller();
    await subscriber("starter");
    await edit("starter", fee("30"));
    const { previewId } = await operator(MOVE, { dryRun: true });
    for (const each of edits) await edit("starter", each);
    expect(await operator(MOVE, { previewId })).toMatchObject(
      total === 20 ? { status: 409, code: "plan_changed" } : { status: 200 },
    );
    expect(await renew()).toEqual([total]);
  },
);

test.each([
  ["a confirmed move stops", true, 20],
  ["a move without a preview goes on", false, 300],
])("after an edit between two pages, %s", async (_title, isConfirmed, last) => {
  const { subscriber, edit, operator, renew } = await openSeller();
  for (const id of "abcdef") await subscriber("starter", {}, id);
  await edit("starter", fee("30"));
  const previewId = isConfirmed ? (await operator(MOVE, { dryRun: true })).previewId : undefined;
  const { cursor } = await operator(MOVE, { previewId });
  await edit("starter", fee("300"));
  expect((await operator(MOVE, { previewId, cursor })).status).toBe(isConfirmed ? 409 : 200);
  expect(await renew()).toEqual([30, 30, 30, 30, 30, last]);
});

test("the dashboard moves one customer only to the prices that it showed", async () => {
  const { subscriber, edit, backend, renew } = await openSeller();
  await subscriber("starter");
  const dashboard = dashboardHelpers(backend);
  const show = async (amount: string) => {
    await edit("starter", fee(amount));
    const { plans } = await dashboard.query("catalog:plans", {});
    return previewIdOf(plans.find(({ key }: { key: string }) => key === "starter"));
  };
  const move = (previewId: string) =>
    backend.action("dashboard/customer:changeSubscription", {
      ...dashboard.keys,
      externalId: "acme",
      isPartial: true,
      prices: "current",
      previewId,
    });
  const shown = await show("30");
  await move(shown);
  await show("300");
  await expect(move(shown)).rejects.toMatchObject({ data: { code: "plan_changed" } });
  expect(await renew()).toEqual([30]);
});

test("a dry run says how subscribers can cancel, if it would schedule a move", async () => {
  const { subscriber, edit, operator } = await openSeller();
  await subscriber("starter");
  expect((await operator(MOVE, { dryRun: true })).note).toBeUndefined();
  await edit("starter", fee("30"));
  expect((await operator(MOVE, { dryRun: true })).note).toMatch(/portal has no Cancel button.*hosted page/);
});
