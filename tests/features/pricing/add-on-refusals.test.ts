import { expect, test } from "vitest";
import { openStripeShop } from "../../helpers/stripe-shop.ts";
import { ADD_ON_PLANS, addOn, setAddOns, yearly } from "./add-on-story.ts";
import { callOperatorApi, day, fee, patchPlan, runStory, type Step, updateCustomer } from "./story.ts";

const STATUSES = { invalid: 400, plan_in_use: 409, customer_conflict: 409 };
const TABLES = ["plans", "accounts", "priceTerms", "earlierTerms", "audit"];

/** Sends a request that must be refused with advice, and must write nothing. */
const refused =
  (request: string, body: object | undefined, code: keyof typeof STATUSES, advice: RegExp): Step =>
  async ({ shop }) => {
    const rows = () => Promise.all(TABLES.map((table) => shop.backend().readAll(table)));
    const before = await rows();
    const send = request.includes("/plans") ? shop.operator : shop.service;
    expect(await send(request, body)).toMatchObject({
      status: STATUSES[code],
      code,
      detail: expect.stringMatching(advice),
    });
    expect(await rows()).toEqual(before);
  };
const newAddOn = (fields: object, advice: RegExp) =>
  refused("PUT /plans/extra", { name: "Extra", ...addOn(fee("5")), ...fields }, "invalid", advice);
const edit = (key: string, fields: object, advice: RegExp) =>
  refused(`PATCH /plans/${key}`, fields, "invalid", advice);
const invalid = (fields: object, advice: RegExp) => refused("PUT /customers/own", fields, "invalid", advice);
const conflict = (fields: object, advice: RegExp) =>
  refused("PUT /customers/own", fields, "customer_conflict", advice);
const next = (plan: string | null, addOns?: object) => ({ nextPlan: { plan, at: "cycle_end", addOns } });
const sso = { sso: 1 };
const hasSso = setAddOns(sso);
const isAnnual = updateCustomer({ plan: "annual", addOns: { "sso-yearly": 2 } });
const eleven = Object.fromEntries(Array.from({ length: 11 }, (_, index) => [`a${index}`, 1]));

test.each<[string, ...Step[]]>([
  ["an add-on without a fee", newAddOn({ fee: null }, /needs a fee/)],
  ["an add-on per seat", newAddOn(fee("5", true), /count in addOns/)],
  ["a default add-on", newAddOn({ isDefault: true }, /Make a plan the default/)],
  ["an add-on with a metered limit", newAddOn({ limits: { tokens: 5 } }, /Use included.tokens/)],
  ["an add-on with a price", newAddOn({ prices: { tokens: "1" } }, /set prices on the plan/)],
  ["an add-on with rollover", newAddOn({ rollover: { tokens: 1 } }, /set rollover on the plan/)],
  ["an add-on with a rate", newAddOn({ jobsPerMinute: 0 }, /set jobsPerMinute on the plan/)],
  ["making a plan an add-on", edit("max", { isAddOn: true }, /another key/)],
  ["making an add-on a plan", edit("sso", { isAddOn: false }, /another key/)],
  ["another currency for an add-on", edit("sso", { currency: "EUR", ...fee("1") }, /another add-on/)],
  ["another interval for an add-on", edit("sso", yearly("1"), /another add-on/)],
  ["an add-on as the plan", invalid({ plan: "sso" }, /addOns/)],
  ["an add-on as the next plan", invalid(next("sso"), /addOns/)],
  ["an add-on as an offered plan", refused("GET /offers?plans=sso", undefined, "invalid", /addOns/)],
  ["an unknown add-on", invalid({ addOns: { constructor: 1 } }, /Known add-ons: domain/)],
  ["a plan as an add-on", invalid({ addOns: { max: 1 } }, /Known add-ons/)],
  ["an unknown scheduled add-on", invalid(next("pro", { nope: 1 }), /Known add-ons/)],
  ["11 kinds", invalid({ addOns: eleven }, /at most 10 kinds/)],
  ["11 scheduled kinds", invalid(next("pro", eleven), /at most 10 kinds/)],
  [
    "removing the fee of a plan that has had add-ons",
    hasSso,
    setAddOns(null),
    patchPlan("pro", fee("9")),
    edit("pro", { fee: null }, /another plan/),
  ],
  [
    "another currency for that plan",
    hasSso,
    edit("pro", { currency: "EUR", ...fee("1"), prices: null }, /another plan/),
  ],
  [
    "another interval for that plan",
    hasSso,
    updateCustomer({ plan: "free" }),
    edit("pro", yearly("1"), /had add-ons/),
  ],
  [
    "removing the fee of a plan with scheduled add-ons",
    updateCustomer(next("max", sso)),
    edit("max", { fee: null }, /another plan/),
  ],
  ["correctFee with other add-ons", hasSso, invalid({ addOns: {}, correctFee: true }, /"correct": true/)],
  [
    "moving an add-on's subscribers",
    refused("POST /plans/sso/move-subscribers", {}, "invalid", /is an add-on/),
  ],
  [
    "deleting an add-on that a customer has had",
    hasSso,
    setAddOns(null),
    refused("DELETE /plans/sso", undefined, "plan_in_use", /addOns/),
  ],
  [
    "deleting a scheduled add-on",
    updateCustomer(next("pro", sso)),
    refused("DELETE /plans/sso", undefined, "plan_in_use", /addOns/),
    callOperatorApi("DELETE /plans/domain"),
  ],
  ["an add-on on a plan without a fee", conflict({ plan: "free", addOns: sso }, /monthly fee in USD/)],
  ["an add-on without a plan", conflict({ plan: null, addOns: sso }, /monthly fee in USD/)],
  ["an add-on with another interval", conflict({ addOns: { "sso-yearly": 1 } }, /yearly fee in USD/)],
  ["a move to another currency", hasSso, conflict({ plan: "euro" }, /count in addOns to 0/)],
  ["a move to another interval", hasSso, conflict({ plan: "annual" }, /count in addOns to 0/)],
  ["a scheduled move that does not fit", hasSso, conflict(next("euro"), /count in nextPlan.addOns to 0/)],
  [
    "an add-on on a plan that loses its fee next cycle",
    day(1),
    patchPlan("pro", { fee: null, effective: "next_cycle" }),
    conflict({ addOns: sso }, /monthly fee/),
  ],
  ["a decrease within a yearly term", isAnnual, conflict({ addOns: { "sso-yearly": 1 } }, /term_end/)],
  [
    "a correction below the count before the mistake",
    isAnnual,
    setAddOns({ "sso-yearly": 9 }),
    conflict({ addOns: { "sso-yearly": 1 }, correct: true }, /term_end/),
  ],
  [
    "new add-ons without the scheduled change",
    updateCustomer(next("max")),
    conflict({ addOns: sso }, /Send nextPlan again/),
  ],
  [
    "a correction of add-ons without the scheduled change",
    updateCustomer(next("max")),
    setAddOns({ domain: 200 }, next("max")),
    conflict({ addOns: { domain: 2 }, correct: true }, /Send nextPlan again/),
  ],
  [
    "a correction to an add-on that did not exist yet",
    day(1),
    hasSso,
    day(2),
    callOperatorApi("PUT /plans/extra", { name: "Extra", ...addOn(fee("5")) }),
    invalid({ addOns: { extra: 1 }, correct: true }, /and then add it/),
  ],
])("%s is refused", (title, ...steps) => runStory([title, { plan: "pro" }, steps, ADD_ON_PLANS]));

test.each([
  ["during a trial", { trialDays: 7 }],
  ["for a Stripe subscriber", {}],
])(
  "a subscription without add-ons ends those on statements, and one on the customer %s is refused",
  async (_title, options) => {
    const { ok, operator, service, signUp, deliver } = await openStripeShop();
    await ok(operator("PUT /plans/sso", { name: "SSO", ...ADD_ON_PLANS.sso }));
    const acme = await signUp();
    await ok(service("PUT /customers/acme", { plan: "pro", addOns: sso }));
    await acme.subscribe("pro", { ...options, addOns: {} });
    await deliver();
    expect((await service("GET /customers/acme")).customer).not.toHaveProperty("addOns");
    expect(await service("PUT /customers/acme", { addOns: sso })).toMatchObject({
      code: "customer_conflict",
      detail: expect.stringMatching(/\/subscription/),
    });
  },
);
