import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { Holdfast } from "@holdfast/sdk";
import { startHoldfast } from "holdfast/testing";
import { afterAll, expect, test, vi } from "vitest";
import { pushPlans } from "./push-plans";

const CHUNK = {
  choices: [{ index: 0, delta: { content: "Hello" }, finish_reason: "stop" }],
  usage: { prompt_tokens: 50, completion_tokens: 150, total_tokens: 200 },
};

const model = createServer((_request, response) => {
  response.writeHead(200, { "content-type": "text/event-stream" });
  response.end(`data: ${JSON.stringify(CHUNK)}\n\ndata: [DONE]\n\n`);
});
await once(model.listen(0, "127.0.0.1"), "listening");
const holdfast = await startHoldfast({ stripe: true });
afterAll(async () => {
  model.close();
  await holdfast.close();
});

await pushPlans(holdfast.baseUrl, holdfast.operatorKey);

vi.setConfig({ testTimeout: 60_000 });
vi.stubEnv("CHAT_MODEL_URL", `http://127.0.0.1:${(model.address() as AddressInfo).port}/v1`);
vi.stubEnv("HOLDFAST_URL", holdfast.baseUrl);
vi.stubEnv("HOLDFAST_API_KEY", holdfast.apiKey);
const { billingPageOf, signUp, usageOf } = await import("./lib/billing");
const { answer } = await import("./lib/chat");

const ask = (user: string): Promise<Response> => answer(user, [{ role: "user", content: "Hi" }]);

/** A client that makes the requests of the user's hosted page. */
const pageOf = async (user: string): Promise<Holdfast> =>
  new Holdfast({ baseUrl: holdfast.baseUrl, apiKey: new URL(await billingPageOf(user)).hash.slice(1) });

async function checkoutFor(user: string, key: string): Promise<string> {
  const page = await pageOf(user);
  const offer = (await page.call("listPortalOffers", {})).plans.find(({ plan }) => plan.key === key)!;
  return (await page.call("createPortalPurchase", { offerId: offer.id, key })).url!;
}

test("a new user sees the prices", async () => {
  await signUp("user_0");
  const { plans } = await (await pageOf("user_0")).call("listPortalOffers", {});
  expect(plans.map(({ monthlyAmount }) => Number(monthlyAmount))).toEqual([10, 40]);
});

test("the paywall stays until the upgrade is paid", async () => {
  for (const usedUnits of [200, 400, 600, 800, 1000]) {
    expect(await (await ask("user_1")).text()).toBe("Hello");
    expect(await usageOf("user_1")).toMatchObject({ usedUnits, remainingUnits: 1000 - usedUnits });
  }
  const checkout = await checkoutFor("user_1", "chat_plus");
  const refused = await ask("user_1");
  expect(refused.status).toBe(402);
  expect(await refused.text()).toMatch(/needs at least \d+ tokens, and you have 0 left/);
  await holdfast.stripe.completeCheckout(checkout);
  expect(await (await ask("user_1")).text()).toBe("Hello");
});

test("a subscriber who cancels keeps the month that is paid for", async () => {
  await signUp("user_2");
  await holdfast.stripe.completeCheckout(await checkoutFor("user_2", "chat_max"));
  await (await pageOf("user_2")).call("cancelPortalSubscription", {});
  expect((await usageOf("user_2")).remainingUnits).toBeGreaterThan(4_900_000);
  await holdfast.advanceMs(32 * 24 * 60 * 60 * 1000);
  expect((await usageOf("user_2")).remainingUnits).toBe(1_000);
});

test("a subscriber whose renewal stays unpaid is asked to pay", async () => {
  await signUp("user_3");
  await holdfast.stripe.completeCheckout(await checkoutFor("user_3", "chat_plus"));
  await holdfast.stripe.failPayments("user_3");
  for (const days of [32, 15]) await holdfast.advanceMs(days * 24 * 60 * 60 * 1000);
  expect((await ask("user_3")).headers.get("refusal-code")).toBe("payment_overdue");
});
