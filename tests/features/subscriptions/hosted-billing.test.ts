import { expect, test } from "vitest";
import { MINUTE_MS } from "../../../lib/shared/durations.ts";
import { openStripeShop } from "../../helpers/stripe-shop.ts";

const OPEN = "POST /portal/billing-portal-sessions";

async function open(plan?: string, fields: object = {}) {
  const shop = await openStripeShop();
  const acme = await shop.signUp();
  if (plan !== undefined) await acme.subscribe(plan, fields);
  await shop.deliver();
  const token = async (body: object) =>
    new URL((await shop.service("POST /customers/acme/portal-sessions", body)).url).hash.slice(1);
  const link = async (body: object = { allowBilling: true }) => shop.client(await token(body));
  return { ...shop, acme, token, link };
}

test("only a link that was signed for billing lists invoices or opens the portal", async () => {
  const { token, client, secret, service, stripe } = await open("pro");
  const statusesOf = (key: string) =>
    Promise.all(
      ["GET /portal/invoices", OPEN, "GET /portal/offers"].map(
        async (line) => (await client(key)(line)).status,
      ),
    );
  const billing = await token({ allowBilling: true });
  expect(await statusesOf(await token({}))).toEqual([403, 403, 403]);
  expect(await statusesOf(await token({ allowPurchases: true }))).toEqual([403, 403, 200]);
  expect(await statusesOf(billing)).toEqual([200, 201, 403]);
  expect(await statusesOf(await token({ allowPurchases: true, allowBilling: true }))).toEqual([
    200, 201, 200,
  ]);
  for (const key of [(await token({})).replace(/_\d{13}/, "$&_billing"), secret])
    expect(await statusesOf(key)).toEqual([401, 401, 401]);
  expect(JSON.stringify(stripe.portalSessions)).not.toContain("hf_");
  await service("PUT /customers/acme", { stripeCustomerId: null });
  expect(await client(billing)("GET /portal/invoices")).toMatchObject({ invoices: [], canManage: false });
  expect(await statusesOf(billing)).toEqual([200, 409, 403]);
  await service("DELETE /customers/acme");
  expect(await statusesOf(billing)).toEqual([403, 403, 403]);
});

test("all links of a customer cost Stripe five calls a minute, including failed ones", async () => {
  const { link, stripe, tick } = await open("pro");
  const before = { ...stripe.counts };
  const page = await link();
  for (const path of ["usage", "invoices", "statement"]) await page(`GET /portal/${path}`);
  stripe.fault = () => "400";
  expect(await page(OPEN)).toMatchObject({ status: 503, detail: expect.not.stringContaining("Injected") });
  stripe.fault = () => null;
  const statuses = await Promise.all(
    Array.from({ length: 6 }, async () => (await (await link())(OPEN)).status),
  );
  expect(statuses.toSorted((a, b) => a - b)).toEqual([201, 201, 201, 201, 429, 429]);
  expect(stripe.counts).toEqual({ ...before, writes: before.writes + 5 });
  await tick(MINUTE_MS);
  expect(await page(OPEN)).toMatchObject({ status: 201 });
});

test("a trial shows the subscription's fee after a price rise, and then its cancellation", async () => {
  const { link, operator, ok, acme } = await open("team", { seats: 3, trialDays: 7 });
  await ok(operator("PATCH /plans/team", { fee: { amount: "99", perSeat: true } }));
  const { periodEndMs } = (await acme.get()).subscription;
  const page = await link({});
  expect((await page("GET /portal/usage")).subscription).toEqual({
    trialEndMs: periodEndMs,
    cancelAtMs: null,
    canCancel: true,
    fee: { amount: "30.00", currency: "USD", months: 1 },
    periodEndMs,
    seats: { count: 3 },
  });
  await ok(acme.cancel());
  expect((await page("GET /portal/usage")).subscription.cancelAtMs).toBe(periodEndMs);
});

test("every link names a debt, and only a billing link has its invoice", async () => {
  const { link, stripe, days, deliver, acme } = await open("pro");
  const { stripeCustomerId } = await acme.get();
  stripe.declining.add(stripeCustomerId);
  await days(32);
  const invoice = stripe.invoicesOf(stripeCustomerId).find(({ status }) => status === "open")!;
  const [plain, billing] = [await link({}), await link()];
  const usage = await plain("GET /portal/usage");
  expect(usage.debt).toEqual({ USD: "20" });
  expect(JSON.stringify(usage)).not.toContain(invoice.id);
  expect((await billing("GET /portal/invoices")).overdueUrl).toBe(invoice.hosted_invoice_url);
  stripe.pay(invoice);
  await deliver();
  expect([
    (await plain("GET /portal/usage")).debt,
    (await billing("GET /portal/invoices")).overdueUrl,
  ]).toEqual([{}, null]);
});

test.each([
  [{}, undefined],
  [{ allowBilling: true }, "pending"],
])("the statement of a link with %o has the invoicing status %s", async (permissions, status) => {
  const page = await (await open("pro")).link(permissions);
  const { total, invoicing } = await page("GET /portal/statement");
  expect([total, invoicing?.status]).toEqual(["20.00", status]);
});
