import { expect, test } from "vitest";
import { MINUTE_MS } from "../../../lib/shared/durations.ts";
import { FREE, PRO, STARTER } from "../../helpers/inbox.ts";
import { openSeller, type SellerOptions } from "../providers/kinde-seller.ts";
import { recordClicks, visitorOf } from "./clicking.ts";
import { signedIn } from "../../helpers/signed-in.ts";

const target = "https://example.com/";

/** A customer on Starter, whose limit Holdfast enforces. `own` are its settings from before the link to Kinde. */
async function setUp(options: SellerOptions, own?: object) {
  const seller = await openSeller({ planKey: STARTER, ...options });
  const { backend, operator, service } = seller.product();
  const enforce = (isOn: boolean) => operator("PUT /ops/settings", { enforceKindeClickLimits: isOn });
  if (own) await service("PUT /customers/acme", own);
  expect(await seller.link()).toMatchObject({ created: own === undefined });
  const { link } = await seller.api("POST /links", { target, code: "sale" });
  // Let the background read of a new customer finish, so that it cannot overlap a test.
  await seller.wait(0);
  const visit = visitorOf(seller.product());
  return {
    seller,
    enforce,
    status: async () => (await visit()).status,
    /** Records clicks, and returns the cycle's billed ones. */
    click: async (count: number) => {
      await recordClicks(backend, link.id, count);
      await seller.wait(2 * MINUTE_MS);
      return (await seller.api("GET /usage?feature=clicks")).usedUnits;
    },
    stopKinde: async () => {
      for (const path of ["entitlements", "agreements"]) {
        const fault = { fault: "status_500", endpoint: `GET /api/v1/billing/${path}` };
        expect(await seller.control("/control/faults", fault)).toMatchObject({ status: 201 });
      }
    },
  };
}

test("300 clicks at once on six links leave exactly 100 on the statement, the links and the meter", async () => {
  const { seller } = await setUp({ clickLimits: { [STARTER]: 100 } });
  const links = await Promise.all(Array.from({ length: 6 }, () => seller.api("POST /links", { target })));
  await Promise.all(
    links.flatMap(({ link }) =>
      [7, 13, 30].map((count) => recordClicks(seller.product().backend, link.id, count)),
    ),
  );
  await seller.report();
  expect(await seller.api("GET /usage/statement")).toMatchObject({ lines: [{ units: 100, amount: "0.2" }] });
  const listed: { billedUnits: number }[] = (await seller.api("GET /links")).links;
  expect(listed.reduce((sum, { billedUnits }) => sum + billedUnits, 0)).toBe(100);
  expect((await seller.totals("clicks")).at(-1)).toBe(100);
});

test("Kinde's limit applies until the seller turns it off", async () => {
  const { enforce, click, status } = await setUp({ clickLimits: { [STARTER]: 10 } });
  expect([await click(20), await status()]).toEqual([10, 429]);
  await enforce(false);
  expect([await click(20), await status()]).toEqual([30, 302]);
});

test("a plan without clicks is unlimited, and a spending cap on it warns", async () => {
  const { seller, click, status } = await setUp({ clickLimits: { [STARTER]: "absent" } });
  const { warnings } = await seller.product().service("PUT /customers/acme", { maxOverage: { clicks: 5 } });
  expect(warnings).toContainEqual(expect.objectContaining({ code: "max_overage_ignored" }));
  expect([await click(20), await status()]).toEqual([20, 302]);
});

test("a spending cap applies to features whose amount Kinde does not state", async () => {
  const { seller, click, status } = await setUp({ tieredPlan: STARTER });
  const maxOverage = { clicks: 5, tokens: 7 };
  const { warnings } = await seller.product().service("PUT /customers/acme", { maxOverage });
  expect(warnings).not.toContainEqual(expect.objectContaining({ code: "max_overage_ignored" }));
  expect([await click(20), await status()]).toEqual([5, 429]);
  expect(await seller.api("GET /usage")).toMatchObject({ freeUnits: 7 });
});

test("a customer's own limit survives its link to Kinde, and overrides the plan's", async () => {
  const { click, status } = await setUp({ clickLimits: { [STARTER]: 10 } }, { limits: { clicks: 3 } });
  expect([await click(20), await status()]).toEqual([3, 429]);
});

test("a spending cap leaves out the clicks of a free plan", async () => {
  const { seller, enforce, click, status } = await setUp({ planKey: FREE }, { maxOverage: { clicks: 5 } });
  await enforce(false);
  expect(await click(12)).toBe(12);
  await seller.changePlan(PRO);
  expect([await click(2), await click(20), await status()]).toEqual([14, 17, 429]);
});

test.each([true, false])(
  "an upgrade resumes the links while Kinde is down (the event names its agreement: %s)",
  async (isNamed) => {
    const { seller, click, status, stopKinde } = await setUp({ clickLimits: { [STARTER]: 10, [PRO]: 15 } });
    await click(20);
    await stopKinde();
    await seller.checkDrift();
    expect(await status()).toBe(429);
    await (isNamed ? seller.changePlan(PRO) : seller.deliver("plan_changed", { plan: { key: PRO } }));
    const { json: requests } = await seller.control("/control/log");
    expect(await status()).toBe(302);
    expect((await seller.control("/control/log")).json).toEqual(requests);
  },
);

test("a new plan's limit applies without a job, and a return to a known plan needs no read", async () => {
  const { seller, click, status, stopKinde } = await setUp({ clickLimits: { [STARTER]: 10, [PRO]: 15 } });
  await click(20);
  await seller.changePlan(PRO);
  expect([await click(20), await status()]).toEqual([15, 429]);
  await stopKinde();
  await seller.changePlan(STARTER);
  expect([await click(20), await status()]).toEqual([15, 429]);
});

test("a slow read replaces neither a newer limit nor another plan's", async () => {
  const { seller, click } = await setUp({ clickLimits: { [STARTER]: 10 } });
  const read = {
    accountId: await seller.accountId(),
    feature: "tokens",
    fence: -1,
    limitUnits: 1,
    subscribedAtMs: null,
  };
  const entitlements = [{ featureKey: "clicks", limitUnits: 2 }];
  for (const planKey of [STARTER, FREE])
    await seller.product().backend.mutation("limits:storeRead", {
      ...read,
      planKey,
      entitlements,
      sentAtMs: seller.nowMs() - 1000,
    });
  expect(await click(20)).toBe(10);
});

test("a downgrade applies once its agreement is read, although its webhook is late", async () => {
  const { seller, click } = await setUp({ clickLimits: { [STARTER]: 10 } });
  await click(1);
  await seller.changePlan(PRO);
  await click(1);
  await seller.wait(60 * MINUTE_MS);
  let billedUnits = 0;
  await seller.changePlan(STARTER, async () => {
    await seller.use(1);
    billedUnits = await click(50);
  });
  expect(billedUnits).toBe(10);
});

test("a cancellation that names no agreement leaves the billing plan's limit in force", async () => {
  const { seller, click } = await setUp({ clickLimits: { [STARTER]: 10 } });
  await click(1);
  await seller.deliver("agreement_cancelled");
  expect(await click(50)).toBe(10);
});

test("a spending cap does not stop the free clicks of a trial", async () => {
  const { click } = await setUp({ planKey: PRO, trialDays: 14 }, { maxOverage: { clicks: 5 } });
  expect(await click(50)).toBe(50);
});

test.each([
  [{}, "kinde"],
  [{ limits: { clicks: 3 } }, "fixed"],
  [{ maxOverage: { clicks: 3 } }, "fixed"],
])("with the settings %j, the limit's provider is %s", async (own, provider) => {
  const { seller } = await setUp({ clickLimits: { [STARTER]: 10 } }, own);
  expect(await seller.api("GET /usage?feature=clicks")).toMatchObject({ limit: { provider } });
});

test.each([
  ["no setting", {}, [], {}],
  ["a click limit equal to its plan's", { limits: { clicks: 10 } }, ["clicks"], {}],
  ["unlimited tokens", { limits: { tokens: null } }, ["tokens"], {}],
  ["a spending cap", { maxOverage: { clicks: 500 } }, [], { clicks: 500 }],
])(
  "the plan page learns what an upgrade keeps for a customer with %s",
  async (_what, own, ownLimits, spendingCaps) => {
    const { seller } = await setUp({ clickLimits: { [STARTER]: 10, [PRO]: 30 } });
    const { backend, service } = seller.product();
    await service("PUT /customers/acme", own);
    const subject = (await seller.rows<{ kindeUserId: string }>("accounts"))[0]!.kindeUserId;
    const session = signedIn(backend, { subject });
    expect(await session.query("dashboard/planOffers:limits", {})).toEqual(
      expect.objectContaining({ ownLimits, spendingCaps }),
    );
  },
);
