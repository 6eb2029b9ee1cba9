import { expect, test } from "vitest";
import { choicesOf } from "../../../app/billing/usage/choices.ts";
import { type Attempt, purchaseStateOf } from "../../../app/billing/usage/purchase-state.ts";
import { portalStatusOf, subscriptionNotice } from "../../../app/billing/usage/status.ts";
import { DAY_MS, HOUR_MS } from "../../../lib/shared/durations.ts";
import { dashboardHelpers } from "../../helpers/dashboard.ts";
import { openPreparedShop } from "../../helpers/stripe-shop.ts";

const perSeat = (amount: string) => ({
  currency: "USD",
  fee: { amount, perSeat: true },
  includedPerSeat: { members: 1 },
});
const PLANS = {
  crew: { name: "Crew", ...perSeat("20") },
  lite: { name: "Lite", ...perSeat("8") },
  solo: { name: "Solo", currency: "USD", fee: { amount: "15" }, limits: { members: 1 } },
  suite: { name: "Suite", currency: "USD", fee: { amount: "500" }, limits: { members: 2 } },
  metered: { name: "Metered", currency: "USD", prices: { tokens: "0.01" }, limits: { members: 2 } },
  yearly: { name: "Yearly", ...perSeat("200"), fee: { amount: "200", perSeat: true, per: "year" } },
  site: { name: "Site", currency: "USD", fee: { amount: "5000", per: "year" }, limits: { members: 50 } },
};
const GUEST = { name: "Guest", isAddOn: true, currency: "USD", fee: { amount: "5" }, limits: { members: 1 } };
const START_MS = Date.UTC(2026, 10, 1);
const RENEWAL = "2026-12-01T00:00:00.000Z";

/** Opens a shop on day 15 of 30 of a team's period, at $20 a seat. Without seats, the team is on Free, which allows 5. */
async function openTeam(seats: number | null, memberCount: number, sale = {}) {
  const shop = await openPreparedShop(["team", seats, sale], async (fresh) => {
    const { ok, operator } = fresh;
    await ok(operator("PUT /features/members", { name: "Members", kind: "quantity" }));
    await ok(operator("PATCH /plans/free", { limits: { members: 5 } }));
    for (const [key, plan] of Object.entries({ ...PLANS, guest: GUEST })) {
      expect(await operator(`PUT /plans/${key}`, plan)).toMatchObject({ warnings: [] });
      await ok(operator(`POST /plans/${key}/stripe-sync`));
    }
    await dashboardHelpers(fresh.backend).sell({ plans: Object.keys(PLANS) });
    await fresh.tick(START_MS - fresh.backend.nowMs());
    const buyer = await fresh.signUp();
    if (seats !== null) await buyer.subscribe("crew", { seats, ...sale });
    await fresh.deliver();
    await fresh.days((START_MS + 15 * DAY_MS - fresh.backend.nowMs() - 2000) / DAY_MS);
  });
  const { service, stripe } = shop;
  const acme = await shop.signUp();
  const invite = (id: string | number) => service(`PUT /customers/acme/quantities/members/m${id}`);
  for (let id = 0; id < memberCount; id += 1) await shop.ok(invite(id));
  async function openPage(options = { allowBilling: true }) {
    const link = await service("POST /customers/acme/portal-sessions", { allowPurchases: true, ...options });
    return shop.client(new URL(link.url).hash.slice(1));
  }
  let count = 0;
  /** Returns the offer of a plan, or of the team's own plan with other seats, and a function that buys it. */
  async function offer(wanted: { plan?: string; seats?: number }, options?: { allowBilling: boolean }) {
    const page = await openPage(options);
    const { plans, seatChange } = await page(
      `GET /portal/offers${wanted.seats ? `?seats=${wanted.seats}` : ""}`,
    );
    const found = wanted.plan
      ? plans.find(({ plan }: { plan: { key: string } }) => plan.key === wanted.plan)
      : seatChange;
    const buy = (key = `k${count++}`, fields = {}) =>
      page("POST /portal/purchases", { offerId: found.id, seats: wanted.seats, key, ...fields });
    return { ...found, buy };
  }
  return {
    ...shop,
    acme,
    invite,
    offer,
    openPage,
    subscription: stripe.subscriptions[0]!,
    remove: (id: number) => shop.ok(service(`DELETE /customers/acme/quantities/members/m${id}`)),
    members: async () => (await acme.own("GET /entitlements")).quantities.members,
    charges: () =>
      stripe.invoices
        .filter(({ billing_reason: reason }) => reason === "subscription_update")
        .map(({ total }) => total / 100),
    async renew(this: void) {
      await shop.tick(Date.parse(RENEWAL) + 2 * HOUR_MS - shop.backend.nowMs());
      await shop.deliver();
      return stripe.invoices.find(({ created }) => created === Date.parse(RENEWAL) / 1000)!.subtotal / 100;
    },
  };
}
type Team = Awaited<ReturnType<typeof openTeam>>;

test("two of 20 concurrent invitations take the two free seats, and a replacement is free", async () => {
  const { invite, remove, members, charges } = await openTeam(3, 1);
  const results = await Promise.all(Array.from({ length: 20 }, (_, index) => invite(`new${index}`)));
  expect(results.filter(({ status }) => status === 402)).toHaveLength(18);
  await remove(0);
  expect([(await invite("next")).status, await members(), charges()]).toEqual([
    201,
    { count: 3, limit: 3 },
    [],
  ]);
});

test("a team raises its seats from 3 to 5 on the page, and pays $20 once", async () => {
  const { offer, members, charges, openPage, renew } = await openTeam(3, 3);
  const five = await offer({ seats: 5 });
  expect(five).toMatchObject({ estimatedCharge: "20.00", monthlyAmount: "100" });
  expect(await five.buy("other", { seats: 6 })).toMatchObject({ status: 409 });
  await Promise.all(["a", "a", "b"].map((key) => five.buy(key)));
  expect([(await five.buy("c")).status, charges(), await members()]).toEqual([
    409,
    [20],
    { count: 3, limit: 5 },
  ]);
  expect(await (await openPage())("GET /portal/usage")).toMatchObject({
    subscription: { seats: { count: 5 } },
    members: [{ count: 3, limit: 5 }],
  });
  expect(await renew()).toBe(100);
});

test("added seats open their places only when they are paid", async () => {
  const { offer, invite, stripe, subscription, deliver } = await openTeam(3, 3);
  stripe.declining.add(subscription.customer);
  expect(await (await offer({ seats: 5 })).buy()).toMatchObject({ outcome: "payment_required" });
  expect((await invite(3)).status).toBe(402);
  stripe.recover(subscription);
  await deliver();
  expect((await invite(3)).status).toBe(201);
});

test.for<[string, (team: Team) => Promise<unknown>]>([
  ["PATCH", ({ acme }) => acme.edit({ seats: 2 })],
  ["a preview", ({ acme }) => acme.edit({ seats: 2, dryRun: true })],
  ["PUT", ({ acme }) => acme.change({ plan: "crew", seats: 2 })],
  ["attach", ({ acme }) => acme.attach({ plan: "crew", seats: 2 })],
  ["a cheaper plan", ({ acme }) => acme.attach({ plan: "lite", seats: 2 })],
  ["a plan without a fee", ({ acme }) => acme.attach({ plan: "metered" })],
  ["a dearer plan", ({ acme }) => acme.attach({ plan: "suite" })],
  ["the hosted page", async ({ offer }) => (await offer({ seats: 2 })).buy()],
  [
    "Checkout",
    async ({ stripe, subscription, deliver, acme }) => {
      await deliver([stripe.cancel(subscription)]);
      return await acme.checkout({ plan: "crew", seats: 2 });
    },
  ],
])("ten members cannot choose room for two by %s", async ([, choose]) => {
  const team = await openTeam(10, 10);
  expect(await choose(team)).toMatchObject({
    status: 409,
    detail: expect.stringMatching(/10 members.* 2\b/),
  });
  expect([(await team.acme.get()).nextPlan, team.charges()]).toEqual([null, []]);
});

test("the seller's pricing page says which plans are too small", async () => {
  const { service } = await openTeam(10, 10);
  const { plans } = await service("GET /offers?externalId=acme&plans=free,lite,solo");
  expect(Object.fromEntries(plans.map(({ key, unavailable }: never) => [key, unavailable]))).toMatchObject({
    free: null,
    lite: null,
    solo: { code: "too_many_members" },
  });
});

test("a scheduled decrease limits invitations, also behind a cancellation, until it is undone", async () => {
  const { offer, invite, members, acme } = await openTeam(10, 2);
  expect(await (await offer({ seats: 2 })).buy()).toMatchObject({ outcome: "scheduled" });
  expect([(await invite(2)).status, await members()]).toEqual([402, { count: 2, limit: 2 }]);
  await acme.cancel();
  expect((await invite(2)).status).toBe(402);
  await acme.edit({ resume: true });
  expect(await (await offer({ seats: 10 })).buy()).toMatchObject({ outcome: "changed" });
  expect([(await invite(2)).status, (await acme.get()).nextPlan]).toEqual([201, null]);
});

test.for<[string, object, object]>([
  ["a decrease", {}, { seats: 2 }],
  ["an upgrade with less room", {}, { plan: "suite" }],
  ["a decrease in a trial", { trialDays: 30 }, { seats: 2 }],
])("either %s or an invitation wins, at every request to Stripe", async ([, sale, change]) => {
  const winners = new Set<string>();
  for (let before = 0, hasInvited = true; hasInvited; before += 1) {
    const { stripe, invite, acme, backend } = await openTeam(10, 2, sale);
    let [requests, invited] = [0, undefined as { status: number } | undefined];
    stripe.delay = async () => {
      if (requests++ === before) invited = await invite(2);
    };
    const changed = await acme.edit(change);
    await backend.close();
    hasInvited = invited !== undefined;
    if (invited) winners.add(`${changed.status} ${invited.status}`);
  }
  expect([...winners]).toEqual(["409 201", "200 402"]);
});

test("a preview and an offer count what is already scheduled", async () => {
  const { acme, offer } = await openTeam(10, 4, { addOns: { guest: 2 } });
  expect(await acme.edit({ seats: 2 })).toMatchObject({ status: 200 });
  expect(await acme.edit({ addOns: { guest: 0 }, dryRun: true })).toMatchObject({ status: 409 });
  expect(await acme.edit({ seats: 10, addOns: { guest: 0 } })).toMatchObject({ status: 200 });
  expect(await offer({ seats: 2 })).toHaveProperty("unavailable", expect.stringContaining("4 members"));
});

test("a link without billing undoes neither a scheduled decrease nor an unpaid increase", async () => {
  const { acme, offer, stripe, subscription } = await openTeam(10, 0);
  const buy = async (seats: number) => (await (await offer({ seats }, { allowBilling: false })).buy()).status;
  await acme.edit({ seats: 2 });
  expect([await buy(10), await buy(11)]).toEqual([409, 409]);
  stripe.declining.add(subscription.customer);
  await acme.edit({ seats: 10 });
  await acme.edit({ seats: 12 });
  expect([await buy(10), stripe.invoices.at(-1)!.status]).toEqual([409, "open"]);
});

test.each([
  ["yearly", 2, { plan: "yearly", seats: 2 }],
  ["yearly", 10, null],
  ["site", undefined, null],
])(
  "a link without billing undoes %s with %s seats only if it could buy that",
  async (plan, seats, nextPlan) => {
    const { acme, offer, openPage } = await openTeam(10, 2);
    expect(await (await offer({ plan, seats })).buy()).toMatchObject({ outcome: "scheduled" });
    const page = await openPage({ allowBilling: false });
    await page("POST /portal/purchases", { offerId: (await offer({ plan: "crew" })).id, key: "undo" });
    expect(await acme.get()).toMatchObject({ nextPlan });
  },
);

test("a paid default plan counts members in a sale, and not in a cancellation", async () => {
  const { acme, ok, operator, invite } = await openTeam(10, 5);
  await ok(operator("PATCH /plans/crew", { isDefault: true }));
  expect((await acme.edit({ seats: 2 })).status).toBe(409);
  await ok(acme.edit({ seats: 6 }));
  await ok(acme.cancel());
  expect([(await invite(5)).status, (await invite(6)).status]).toEqual([201, 402]);
});

test("fewer seats of a paid default plan limit invitations on statements too", async () => {
  const { acme, ok, operator, invite } = await openTeam(null, 2);
  await ok(operator("PATCH /plans/crew", { isDefault: true }));
  await ok(acme.put({ plan: "crew", seats: 10, nextPlan: { plan: "crew", seats: 2, at: "cycle_end" } }));
  expect((await invite(2)).status).toBe(402);
});

test("three members go to Checkout with three seats", async () => {
  const { offer, acme, stripe, deliver, members } = await openTeam(null, 3);
  expect(await offer({ plan: "crew" })).toMatchObject({ seats: 3, monthlyAmount: "60" });
  for (const sell of [acme.checkout, acme.attach]) {
    expect(await sell({ plan: "crew" })).toMatchObject({ url: expect.any(String) });
    expect([...stripe.sessionParams.values()].at(-1)).toMatchObject({
      line_items: [{ quantity: expect.toBeOneOf([3, "3"]) }],
    });
  }
  stripe.complete(stripe.sessions.at(-1)!.id);
  await deliver();
  expect(await members()).toEqual({ count: 3, limit: 3 });
});

test("a cheaper plan starts at the renewal, can be undone, and needs a link that allows billing", async () => {
  const { offer, acme, remove, renew, charges } = await openTeam(3, 3);
  const buyer = { allowBilling: false };
  expect((await offer({ plan: "lite" }, buyer)).id).toBeUndefined();
  expect((await offer({ seats: 4 }, buyer)).unavailable).toBeUndefined();
  expect(await (await offer({ plan: "lite" })).buy()).toMatchObject({ outcome: "scheduled" });
  expect(await (await offer({ plan: "crew" })).buy()).toMatchObject({ outcome: "changed" });
  expect(await acme.get()).toMatchObject({ plan: "crew", seats: 3, nextPlan: null });

  expect(await (await offer({ plan: "solo" })).buy()).toMatchObject({ status: 409 });
  await Promise.all([1, 2].map(remove));
  expect(await (await offer({ seats: 1 }, buyer)).buy()).toMatchObject({ status: 409 });
  const solo = await offer({ plan: "solo" });
  expect([solo.wouldStartAt, (await solo.buy()).outcome]).toEqual([RENEWAL, "scheduled"]);
  expect([await renew(), charges(), await acme.get()]).toMatchObject([15, [], { plan: "solo", seats: 1 }]);
});

test("a subscriber keeps its terms and buys seats after a new plan replaces its own", async () => {
  const { ok, operator, backend, offer, charges, renew } = await openTeam(3, 3);
  await ok(operator("PUT /plans/crew-2", { name: "Crew", ...perSeat("30") }));
  await ok(operator("POST /plans/crew-2/stripe-sync"));
  await dashboardHelpers(backend).sell({ plans: ["crew-2"] });
  await (await offer({ seats: 5 })).buy();
  expect([charges(), await renew()]).toEqual([[20], 100]);
});

test("with a price move scheduled, the offer has the price at which the seats renew", async () => {
  const { ok, operator, acme, offer, charges, renew } = await openTeam(3, 3);
  await ok(operator("PATCH /plans/crew", { fee: { amount: "30", perSeat: true } }));
  await ok(operator("POST /plans/crew/stripe-sync"));
  await ok(acme.edit({ prices: "current" }));
  const five = await offer({ seats: 5 });
  expect(five).toMatchObject({
    estimatedCharge: "20.00",
    nextPrice: { amount: "150", atMs: Date.parse(RENEWAL) },
  });
  await five.buy();
  expect([charges(), await renew()]).toEqual([[20], 150]);
});

test.for([
  [0, 100, undefined, true],
  [0, 101, undefined, false],
  [14.5, 13, undefined, true],
  [14.5, 14, undefined, false],
  [0, 13, "yearly", true],
  [0, 14, "yearly", false],
] as const)(
  "%d days later, the page sells %d seats of the plan %s: %s",
  async ([later, seats, plan, isSold]) => {
    const { days, offer } = await openTeam(3, 0);
    await days(later);
    expect((await (await offer({ seats, plan })).buy()).status).toBe(isSold ? 200 : 409);
  },
);

test.for<[string, (team: Team) => Promise<unknown>, number]>([
  [
    "the plan's maximum",
    ({ operator }) => operator("PATCH /plans/crew", { limits: { members: 2 }, effective: "now" }),
    2,
  ],
  [
    "more members per seat",
    ({ operator }) => operator("PATCH /plans/crew", { includedPerSeat: { members: 4 } }),
    12,
  ],
  ["the customer's own limit", ({ acme }) => acme.put({ limits: { members: 7 } }), 7],
  ["an add-on", ({ acme }) => acme.edit({ addOns: { guest: 2 } }), 5],
])("the limit of three seats follows %s", async ([, change, limit]) => {
  const team = await openTeam(3, 0);
  expect(await change(team)).toMatchObject({ status: 200 });
  expect(await team.members()).toEqual({ count: 0, limit });
});

test("a trial counts at most ten seats", async () => {
  expect(await (await openTeam(50, 0, { trialDays: 30 })).members()).toEqual({ count: 0, limit: 10 });
});

test.for([
  [{ included: { members: 1 } }],
  [{ prices: { members: "1" } }],
  // The limit would stay null, which is unlimited without the seats.
  [{ includedPerSeat: null }],
])("a plan's edit %j is refused", async ([edit]) => {
  const { operator } = await openTeam(null, 0);
  expect(await operator("PATCH /plans/crew", edit)).toMatchObject({
    status: 400,
    detail: expect.stringContaining("members"),
  });
});

test("customer.updated says that a team is over its limit, until its members fit", async () => {
  const { operator, stripe, subscription, deliver, remove, backend, offer } = await openTeam(3, 3);
  // Nothing listens at this URL. The test reads the queued webhooks instead.
  const { endpoint } = await operator("POST /webhook-endpoints", {
    url: "http://127.0.0.1:9/hook",
    events: ["customer.updated"],
  });
  async function lastState() {
    await backend.engine.settled();
    return JSON.parse(
      (await operator(`GET /webhook-endpoints/${endpoint.id}/deliveries`)).deliveries[0].payload,
    ).data;
  }
  subscription.items.data[0]!.quantity = 1;
  await deliver([stripe.update(subscription, {})]);
  expect(await lastState()).toMatchObject({ seats: 1, overLimit: { members: { count: 3, limit: 1 } } });
  expect(await (await offer({ seats: 2 })).buy()).toMatchObject({ outcome: "changed" });
  await remove(0);
  expect(await lastState()).not.toHaveProperty("overLimit");
});

/** What the hosted page shows now, with the offer of `subject` for these seats. */
async function readPage({ openPage }: Team, subject = "seats crew", seats?: number) {
  const page = await openPage();
  const usage = await page("GET /portal/usage");
  const choices = choicesOf(await page(`GET /portal/offers${seats ? `?seats=${seats}` : ""}`), usage);
  const notice = subscriptionNotice(usage, (ms) => new Date(ms).toISOString());
  const choice = choices.find((each) => each.subject === subject);
  return { page, usage, choice, notice: `${notice?.title} ${notice?.text}` };
}

test("the dialog for more seats mentions no usage bill on a plan without usage prices", async () => {
  const { choice } = await readPage(await openTeam(5, 4), "seats crew", 6);
  expect(choice?.payment).toMatch(/charged now/);
  expect(choice?.payment).not.toMatch(/Usage/);
});

test.for([
  ["plan lite", 4, true],
  ["plan lite", 5, false],
  ["seats crew", 4, true],
  ["plan yearly", 4, true],
] as const)(
  "the dialog for %s with %d of 5 seats warns of a limit from today: %s",
  async ([subject, seats, warns]) => {
    const team = await openTeam(5, 4);
    const { page, choice } = await readPage(team, subject, seats);
    expect(choice!.warnings.join().includes("at most 4 members")).toBe(warns);
    await team.ok(page("POST /portal/purchases", { offerId: choice!.id, seats, key: "k" }));
    expect((await team.invite(4)).status).toBe(warns ? 402 : 201);
  },
);

test.for<[string, object | null, boolean, boolean]>([
  ["a cheaper plan with fewer seats", { plan: "lite", seats: 4 }, false, true],
  ["a cheaper plan with the same seats", { plan: "lite", seats: 5 }, false, false],
  ["fewer seats and then a cancellation", { seats: 4 }, true, true],
  ["only a cancellation", null, true, false],
])("after %s, the page names the limit if a member is refused", async ([, change, cancels, isRefused]) => {
  const team = await openTeam(5, 4);
  if (change) await team.ok(team.acme.edit(change));
  if (cancels) await team.ok(team.acme.cancel());
  const { notice, usage } = await readPage(team);
  expect(notice).toContain(RENEWAL);
  expect([notice.includes("at most 4 members"), usage.members[0].isLimitScheduled ?? false]).toEqual([
    isRefused,
    isRefused,
  ]);
  expect((await team.invite(4)).status).toBe(isRefused ? 402 : 201);
});

test("a scheduled price move has a notice, and the seats dialog leads with what is then charged", async () => {
  const team = await openTeam(5, 4);
  await team.ok(team.operator("PATCH /plans/crew", { fee: { amount: "24", perSeat: true } }));
  await team.ok(team.operator("POST /plans/crew/stripe-sync"));
  await team.ok(team.acme.edit({ prices: "current" }));
  const { notice, choice, usage } = await readPage(team, "seats crew", 4);
  expect(notice).toMatch(new RegExp(`${RENEWAL}.*\\$120\\.00 a month`));
  expect(usage.subscription.periodEndMs).toBe(Date.parse(RENEWAL));
  expect(choice!.price).toBe("$96.00 a month for 4 seats");
  expect(choice!.lines.join()).not.toContain("$20");
  await (await team.offer({ seats: 4 })).buy();
  expect((await readPage(team)).notice).toContain("$96.00 a month");
  expect(await team.renew()).toBe(96);
});

test.each([{}, { tokens: 100 }])(
  "a team with seats and %j is active, and over its limit until its members fit",
  async (limits) => {
    const team = await openTeam(3, 3);
    await team.ok(team.service("PUT /customers/acme", { limits }));
    const { stripe, subscription } = team;
    const { refresh, list } = dashboardHelpers(team.backend);
    async function statuses() {
      await refresh();
      const [{ status }] = (await list({ text: "acme" })).customers;
      return [status, portalStatusOf((await readPage(team)).usage, String).name];
    }
    expect(await statuses()).toEqual(["active", "Active"]);
    subscription.items.data[0]!.quantity = 2;
    await team.deliver([stripe.update(subscription, {})]);
    expect(await statuses()).toEqual(["over_limit", "Over limit"]);
    await team.days(0.01);
    await refresh();
    await team.remove(0);
    expect(await statuses()).toEqual(["active", "Active"]);
  },
);

/** Opens the purchase dialog. `state` reads the page again, as the dialog does after each request. */
async function openDialog(team: Team, subject: string, seats?: number) {
  let attempt: Attempt | undefined;
  let shown = (await readPage(team, subject, seats)).choice!;
  return {
    async confirm(response: "arrives" | "is lost" = "arrives") {
      const page = await team.openPage();
      const body = await page("POST /portal/purchases", { offerId: shown.id, seats, key: shown.id });
      attempt = { choice: shown, result: response === "is lost" ? "No response" : (body.detail ?? body) };
    },
    async state() {
      const { choice, usage } = await readPage(team, subject, seats);
      const state = purchaseStateOf(choice, attempt, usage);
      shown = state.choice!;
      return state;
    },
  };
}

test("the dialog reports success once declined seats are paid elsewhere", async () => {
  const team = await openTeam(3, 3);
  const dialog = await openDialog(team, "seats crew", 5);
  team.stripe.declining.add(team.subscription.customer);
  await dialog.confirm();
  expect((await dialog.state()).result?.outcome).toBe("payment_required");
  team.stripe.recover(team.subscription);
  await team.deliver();
  expect((await dialog.state()).result?.outcome).toBe("changed");
});

test.for<[string, string, number, object | null, string, number]>([
  ["more seats", "seats crew", 5, null, "changed", 1],
  ["fewer seats", "seats crew", 2, null, "scheduled", 0],
  ["keeping the seats", "seats crew", 3, { seats: 2 }, "changed", 0],
  ["a cheaper plan", "plan lite", 3, null, "scheduled", 0],
  ["an upgrade", "plan suite", 1, null, "changed", 1],
])(
  "a lost response to %s ends in success, after one safe retry at most",
  async ([, subject, seats, before, outcome, charges]) => {
    const team = await openTeam(3, 2);
    if (before) await team.ok(team.acme.edit(before));
    const dialog = await openDialog(team, subject, seats);
    await dialog.confirm("is lost");
    const { result, choice } = await dialog.state();
    expect(result === undefined).toBe(charges === 0);
    expect(choice?.confirm).toBeDefined();
    if (result === undefined) await dialog.confirm();
    expect([(await dialog.state()).result?.outcome, team.charges().length]).toEqual([outcome, charges]);
  },
);

test("a refusal that the offer states is shown once", async () => {
  const team = await openTeam(3, 2);
  const dialog = await openDialog(team, "seats crew", 2);
  await team.invite(2);
  await dialog.confirm();
  expect(await dialog.state()).toEqual({
    choice: expect.objectContaining({ unavailable: expect.stringContaining("3 members") }),
  });
});

async function sellPack({ ok, operator, backend }: Team, amount: string): Promise<void> {
  await ok(operator("PUT /packs/small", { name: "Small", units: 500, amount, currency: "USD" }));
  await dashboardHelpers(backend).sell({ packs: ["small"] });
}

test("a pack whose price rises in an open dialog is offered at the new price", async () => {
  const team = await openTeam(3, 2);
  await sellPack(team, "10");
  const dialog = await openDialog(team, "pack small");
  await sellPack(team, "12");
  await dialog.confirm();
  expect(await dialog.state()).toMatchObject({ choice: { price: "$12.00 once" }, error: expect.any(String) });
  await dialog.confirm();
  expect((await dialog.state()).result?.outcome).toBe("checkout");
});

test.for<[string, object, boolean, boolean]>([
  ["lacks the feature", {}, false, true],
  ["lacks it, after an earlier pack", { clicks: 5 }, true, true],
  ["has the feature", { tokens: 5 }, false, false],
  ["is prepaid", { tokens: 0 }, true, false],
])("a pack has a remark only if it is needed, on a plan that %s", async ([, limits, hasGrant, hasRemark]) => {
  const team = await openTeam(null, 0);
  await team.ok(team.operator("PUT /plans/basic", { name: "Basic", limits }));
  await team.ok(team.acme.put({ plan: "basic" }));
  if (hasGrant) await team.ok(team.service("PUT /customers/acme/grants/gift", { units: 5 }));
  await sellPack(team, "10");
  expect((await readPage(team, "pack small")).choice!.warnings).toHaveLength(Number(hasRemark));
});
