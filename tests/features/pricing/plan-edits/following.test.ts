import { expect, test } from "vitest";
import type { Doc } from "../../../../convex/_generated/dataModel";
import { DAY_MS } from "../../../../lib/shared/durations.ts";
import { openStripeShop } from "../../../helpers/stripe-shop.ts";
import { fee, included, openSeller, price } from "./seller.ts";

/* A subscriber of an earlier version follows the plan until an edit leaves it with another fee or a worse price. */

const images = { prices: { images: "1" } };
const daily = { ...included(null), includedPerDay: { tokens: 500 } };

test.each([
  ["a new feature's price", images, price("0.04")],
  ["a new feature's price", images, fee("30")],
  ["a higher price", price("0.10"), price("0.04")],
])("after %s, daily units stay for the cycle of a later edit, case %#", async (_, first, last) => {
  const { subscriber, edit, renew, tick } = await openSeller();
  const acme = await subscriber("starter");
  for (const each of [first, daily]) await edit("starter", each);
  await renew();
  await edit("starter", last);
  for (let day = 0; day < 6; day += 1) await acme.spend(500).then(() => tick(DAY_MS));
  expect(await renew()).toEqual([20]);
});

test("a new feature's price does not let a later fee undo a cut of units", async () => {
  const { subscriber, edit, renew } = await openSeller();
  const acme = await subscriber("starter");
  for (const each of [images, included(200)]) await edit("starter", each);
  await renew();
  await edit("starter", fee("30"));
  await renew();
  expect(await acme.includes()).toBe(200);
});

test("a plan that returned to its fee under 0.11.0 gives its subscribers the listed units", async () => {
  const { subscriber, edit, renew, backend } = await openSeller();
  await edit("starter", fee("30"));
  await edit("starter", { ...fee("20"), ...included(200), ...price("0.01") });
  const plan = (await backend.readAll<Doc<"plans">>("plans")).find(({ key }) => key === "starter");
  await backend.patchRow(plan!._id, { version: 1 });
  for (const { _id } of await backend.readAll("keptTerms"))
    await backend.patchRow(_id, { paidPrices: undefined });
  const acme = await subscriber("starter");
  await renew();
  await edit("starter", included(100));
  expect(await acme.includes()).toBe(200);
});

test.each([
  [true, 20],
  [false, 150],
])(
  "with a preview %s, a move renews a scheduled plan that has become dearer at $%i",
  async (isPreviewed, total) => {
    const { subscriber, edit, renew, operator, service, deliver } = await openSeller();
    await subscriber("big");
    await service("PATCH /customers/acme/subscription", { plan: "starter" });
    await deliver();
    await edit("big", fee("250"));
    const { previewId } = await operator("POST /plans/big/move-subscribers", { dryRun: true });
    await edit("starter", fee("150"));
    await operator("POST /plans/big/move-subscribers", isPreviewed ? { previewId } : {});
    expect(await renew()).toEqual([total]);
  },
);

test("the preview of a move to a flat fee names the seats that it ends", async () => {
  const { ok, operator, signUp, deliver } = await openStripeShop();
  await (await signUp()).subscribe("team", { seats: 4 });
  await deliver();
  await ok(operator("PATCH /plans/team", { fee: { amount: "25", perSeat: false } }));
  await ok(operator("POST /plans/team/stripe-sync"));
  const { subscribers } = await operator("POST /plans/team/move-subscribers", { dryRun: true });
  expect(subscribers[0].changes).toContain("seats: 4 -> 1");
});
