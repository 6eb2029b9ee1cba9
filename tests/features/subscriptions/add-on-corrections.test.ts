/** @module-tag slow */
import { expect, test } from "vitest";
import { type AddOnSubscriber, openAddOnSubscriber } from "./add-on-subscriber.ts";

/* Each subscriber starts with 4 seats at $10, SSO at $300 and 5 domains at $2, so its first statement has $350. */

const SALE = { plan: "team", seats: 4, addOns: { domain: 5, sso: 1 } };

const setInStripe = (key: string, quantity: number) => async (s: AddOnSubscriber) => {
  const ids = await s.priceIds(key);
  const item = s.subscription.items.data.find((each) => each.quantity && ids.includes(each.price.id));
  s.stripe.setQuantity(s.subscription, item!.price.id, quantity);
  await s.deliver();
};
const change = (fields: object) => (s: AddOnSubscriber) => s.change(fields);
const correct = (fields: object) => change({ ...fields, correctFee: true });
const domains = (domain: number, others: object = { sso: 1 }) => ({ addOns: { ...others, domain } });

test.each<[string, ((s: AddOnSubscriber) => Promise<unknown>)[]]>([
  ["seats, after a removal in Stripe", [setInStripe("sso", 0), change({ seats: 40 }), correct({ seats: 4 })]],
  [
    "seats, around a removal in Stripe",
    [change({ seats: 40 }), setInStripe("sso", 0), correct({ seats: 4 })],
  ],
  [
    "an add-on, after another's removal in Stripe",
    [setInStripe("sso", 0), change(domains(200, {})), correct(domains(5, {}))],
  ],
  [
    "an add-on, after fewer seats in Stripe",
    [setInStripe("team", 1), change(domains(200)), correct(domains(5))],
  ],
  [
    "an add-on that was lowered in Stripe",
    [change(domains(200)), setInStripe("domain", 5), correct(domains(5))],
  ],
])("a correction of %s lowers only its own fee, and a repeat stores nothing", async (_title, steps) => {
  const s = await openAddOnSubscriber(SALE);
  await s.toDay(15);
  for (const step of steps) await step(s);
  expect((await s.acme.statement()).total).toBe("350.00");
  const history = await s.backend.readAll("priceTerms");
  await steps.at(-1)!(s);
  expect(await s.backend.readAll("priceTerms")).toEqual(history);
});
