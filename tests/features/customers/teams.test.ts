import { expect, onTestFinished, test } from "vitest";
import { DEFAULT_ORGANIZATION } from "../../../lib/emulators/kinde/claims.ts";
import { BILLING_PERMISSION } from "../../../lib/providers/kinde/permissions.ts";
import { openProduct } from "../../helpers/product.ts";
import { dashboardHelpers } from "../../helpers/dashboard.ts";
import { addCustomer, controlCaller } from "../../lib/emulators/kinde/calls.ts";
import { deliverToInbox, PRO } from "../../helpers/inbox.ts";
import { EMULATOR_ENV, openEmulator } from "../../lib/emulators/kinde/emulator-server.ts";
import { signedIn } from "../../helpers/signed-in.ts";

async function openTenant(env: Record<string, string> = {}) {
  const emulator = await openEmulator();
  onTestFinished(() => emulator.close());
  const product = await openProduct({
    startMs: emulator.nowMs(),
    env: { ...EMULATOR_ENV, KINDE_ISSUER_URL: emulator.url, ...env },
  });
  const kinde = controlCaller(emulator.url);
  const { organization } = (await kinde("/control/organizations", { name: "Acme" })).json;
  const session = (subject: string, orgCode: string = organization.code, permissions: string[] = []) =>
    signedIn(product.backend, { issuer: emulator.url, subject, org_code: orgCode, permissions });
  const send = async (type: string, data: object) => {
    await deliverToInbox(product.backend, {
      type,
      event_id: `event_${type}`,
      timestamp: new Date(emulator.nowMs()).toISOString(),
      data,
    });
    await product.backend.advanceMs(0);
  };
  return { ...product, emulator, kinde, organization, session, send };
}

test("a linked user has Kinde's limits without signing in, and the same account afterwards", async () => {
  const { emulator, customer, service, session } = await openTenant();
  const { userId } = await addCustomer(emulator.url, "user@example.com", PRO);
  const user = await customer("u1", { kindeUserId: userId, name: "Own name", limits: { images: 3 } });
  expect(await session(userId, "org_default").action("signIn:enter", {})).toEqual({
    accountId: user.accountId,
  });
  expect(await service("GET /customers/u1")).toMatchObject({
    customer: { name: "Own name", plan: PRO },
    usage: [{ freeUnits: 3 }, { freeUnits: 100_000 }, { feature: "clicks" }],
  });
  expect(await service("PUT /customers/u1", { kindeUserId: userId })).toMatchObject({ status: 200 });
  expect(await service("PUT /customers/u1", { plan: "pro" })).toMatchObject({ code: "limit_of_plan" });
  expect(await service("DELETE /customers/u1")).toMatchObject({ code: "customer_conflict" });
  expect(await service("PUT /customers/u2", { kindeUserId: userId })).toMatchObject({
    code: "customer_conflict",
  });
  expect(await service("PUT /customers/u2", { kindeUserId: "kp_unknown" })).toMatchObject({ status: 400 });
});

test("the overview follows a merge, and the limit that Kinde then sets", { tags: ["slow"] }, async () => {
  const { emulator, backend, customer, service } = await openTenant();
  const { overview, list } = dashboardHelpers(backend);
  const { userId } = await addCustomer(emulator.url, "user@example.com", PRO);
  await customer("u1", { name: "Merged later" });
  await service("PUT /customers/u1/grants/gift", { units: 50 });
  await overview();
  const { accountId } = (await service("PUT /customers/u1", { kindeUserId: userId })).customer;
  await backend.advanceMs(5 * 60_000);
  await service("GET /customers/u1");
  expect(await overview()).toMatchObject({ counts: { active: "1", merged: "1" }, prepaid: { tokens: "50" } });
  expect((await list({ text: "merged" })).customers).toMatchObject([
    { id: accountId, planKey: PRO, gauge: { feature: "tokens", limitUnits: 100_050 } },
  ]);
});

test("a local customer can be linked until it has usage", async () => {
  const { customer, service, organization } = await openTenant();
  const link = { kindeOrgCode: organization.code };
  await (
    await customer("used", {})
  )("POST /usage/events", { events: [{ key: "k", units: 1 }] });
  expect(await service("PUT /customers/used", link)).toMatchObject({ code: "customer_conflict" });
  await customer("unused", { name: "Kept", limits: { images: 2 } });
  expect(await service("PUT /customers/unused", link)).toMatchObject({
    status: 200,
    customer: { ...link, name: "Kept", provider: "kinde", limits: { images: 2 } },
  });
});

test("members share the team's budget, and keys and deletion need the billing permission", async () => {
  const { customer, organization, session } = await openTenant();
  const team = await customer("team", { kindeOrgCode: organization.code });
  const [member, admin] = [
    session("kp_member"),
    session("kp_admin", organization.code, [BILLING_PERMISSION]),
  ];
  await member.mutation("gate:admit", { key: "a", units: 6_000 });
  expect(await admin.mutation("gate:admit", { key: "b", units: 6_000 })).toMatchObject({ kind: "refused" });

  const forbidden = { data: { code: "forbidden" } };
  const key = { keyHashNew: "e".repeat(64), prefix: "hf_live_test", name: "k", scopes: ["jobs:read"] };
  await expect(member.mutation("apiKeys:createOwn", key)).rejects.toMatchObject(forbidden);
  await expect(member.mutation("accountDeletion:remove", { typed: "Acme" })).rejects.toMatchObject(forbidden);
  const { apiKey } = await admin.mutation<{ apiKey: { id: string } }>("apiKeys:createOwn", key);
  await expect(member.mutation("apiKeys:revokeOwn", { apiKeyId: apiKey.id })).rejects.toMatchObject(
    forbidden,
  );
  const { job } = await team("POST /jobs", { key: "c", units: 1 });
  await expect(admin.mutation("gate:settle", { jobId: job.id, outcome: "cancelled" })).rejects.toMatchObject(
    forbidden,
  );
});

test("billing events apply to the team, deleting a member keeps the team, and deleting the team ends it", async () => {
  const { customer, organization, service, send } = await openTenant();
  await customer("team", { kindeOrgCode: organization.code });
  await send("customer.plan_changed", {
    customer_id: organization.customerId,
    org_code: organization.code,
    user_id: "kp_member",
    plan: { key: PRO },
  });
  await send("user.deleted", { user: { id: "kp_member" } });
  expect(await service("GET /customers/team")).toMatchObject({ customer: { plan: PRO, name: "Acme" } });
  await send("organization.deleted", { organization: { code: organization.code } });
  expect(await service("GET /customers/team")).toMatchObject({ status: 404 });
});

const TEAMS = { HOLDFAST_CUSTOMER_TYPE: "organization" };

test("when organizations are billed, the first sign-in creates the team", async () => {
  const { session } = await openTenant(TEAMS);
  expect(await session("kp_a").action("signIn:enter", {})).toEqual(
    await session("kp_b").action("signIn:enter", {}),
  );
  expect(await session("kp_b").query("signIn:me", {})).toMatchObject({
    name: "Acme",
    isTeam: true,
    canManageBilling: false,
  });
});

test("unrelated users in the default organization get separate accounts", async () => {
  const { session, backend } = await openTenant(TEAMS);
  const [ada, bob] = [session("kp_a", DEFAULT_ORGANIZATION.code), session("kp_b", DEFAULT_ORGANIZATION.code)];
  expect(await ada.action("signIn:enter", {})).not.toEqual(await bob.action("signIn:enter", {}));
  expect(await bob.query("signIn:me", {})).toMatchObject({ isTeam: false });
  expect(await bob.mutation("gate:admit", { key: "k", units: 1 })).toMatchObject({
    refusal: { code: "no_plan" },
  });
  expect(await backend.readAll("accounts")).toMatchObject([{ kindeUserId: "kp_a" }, { kindeUserId: "kp_b" }]);
  expect(await backend.readAll("reviews")).toEqual([]);
});

test.each([TEAMS, {}])(
  "the default organization's existing account is kept, reviewed and closed to members until linked (%j)",
  async (env) => {
    const { session, backend, operator, customer, ownKey } = await openTenant(env);
    const owner = { kindeUserId: DEFAULT_ORGANIZATION.code, customerId: null, email: null };
    const accountId = await backend.mutation<string>("signIn:link", owner);
    const key = await ownKey({ accountId });
    await key("POST /usage/events", { events: [{ key: "k", units: 7 }] });

    const member = session("kp_a", DEFAULT_ORGANIZATION.code);
    await expect(member.mutation("gate:admit", { key: "k", units: 1 })).rejects.toMatchObject({
      data: { code: "no_account" },
    });
    expect(await member.action("signIn:enter", {})).not.toEqual({ accountId });
    expect(await session("kp_b", DEFAULT_ORGANIZATION.code).action("signIn:enter", {})).not.toEqual({
      accountId,
    });
    expect(await operator("GET /ops/reviews")).toMatchObject({
      reviews: [{ kind: "default_organization", accountId, status: "open" }],
    });
    expect(await key("GET /usage")).toMatchObject({ usedUnits: 7 });

    await customer("staff", { kindeOrgCode: DEFAULT_ORGANIZATION.code });
    expect(await member.query("signIn:me", {})).toMatchObject({ id: accountId, isTeam: true });
  },
);

test("an existing team keeps its account, which opens once Kinde has confirmed the organization", async () => {
  const { session, backend, kinde, organization } = await openTenant(TEAMS);
  const owner = { kindeUserId: organization.code, customerId: organization.customerId, email: null };
  const accountId = await backend.mutation<string>("signIn:link", owner);
  const fault = { fault: "forbidden", endpoint: "GET /api/v1/organization" };
  await kinde("/control/faults", fault);
  await expect(session("kp_a").action("signIn:enter", {})).rejects.toMatchObject({
    data: { code: "unavailable" },
  });
  await kinde("/control/faults", undefined, "DELETE");
  expect(await session("kp_a").action("signIn:enter", {})).toEqual({ accountId });
  await kinde("/control/faults", fault);
  expect(await session("kp_b").action("signIn:enter", {})).toEqual({ accountId });
  expect(await backend.readAll("reviews")).toEqual([]);
});
