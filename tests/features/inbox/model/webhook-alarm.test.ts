import { afterEach, beforeEach, describe, expect, test } from "vitest";

import { RETENTION } from "../../../../lib/rules/operations/retention.ts";
import { type Backend, createBackend, type StoredRow } from "../../../helpers/backend.ts";
import { customerEvent, deliverToInbox, FREE, runDueFunctions } from "../../../helpers/inbox.ts";
import { operatorCaller } from "../../../helpers/tenant.ts";
import {
  json,
  type ScriptedServer,
  startScriptedServer,
  type Step,
} from "../../../lib/providers/kinde/client/scripted-server.ts";

const HOUR_MS = 3_600_000;
const WEBHOOKS = "/api/v1/webhooks";
const OK = { code: "OK", message: "Success" };

let server: ScriptedServer;
let backend: Backend;
beforeEach(async () => {
  server = await startScriptedServer();
  server.always("/oauth2/token", { access_token: "token", expires_in: 86_400, token_type: "bearer" });
  server.always("/api/v1/billing/agreements", { ...OK, agreements: [], has_more: false });
  server.always(WEBHOOKS, { ...OK, webhooks: [] });
  const env = {
    KINDE_ISSUER_URL: server.url,
    KINDE_M2M_CLIENT_ID: "machine",
    KINDE_M2M_CLIENT_SECRET: "secret",
    HOLDFAST_WEBHOOK_SILENCE_HOURS: "2",
  };
  backend = await createBackend({ env });
});
afterEach(async () => {
  await backend.close();
  await server.stop();
});

const subscribedAt = (ms: number): void => {
  const plans = [{ code: FREE, subscribed_on: new Date(ms).toISOString() }];
  server.always("/api/v1/billing/entitlements", { ...OK, plans, entitlements: [], has_more: false });
};
const signIn = (name = "a") =>
  backend.mutation<string>("signIn:link", {
    kindeUserId: `kp_${name}`,
    customerId: `customer_${name}`,
    email: null,
  });
const check = () => operatorCaller(backend).action<{ status: string }>("drift:check", {});
const alarms = () =>
  backend.readAll<StoredRow & { kind: string; subject: string; detail: string }>("reviews");
const webhook = (
  id: string,
  isDisabled: boolean | undefined,
  endpoint = "https://a.example/api/webhooks/kinde",
) => ({
  id,
  endpoint,
  ...(isDisabled === undefined ? {} : { is_disabled: isDisabled }),
});

describe("Holdfast's webhook endpoint at the provider", () => {
  test("raises one alert if it is disabled, however often it is checked", async () => {
    subscribedAt(backend.nowMs());
    await signIn();
    server.always(WEBHOOKS, { ...OK, webhooks: [webhook("w1", true)] });
    expect(await check()).toMatchObject({ status: "good" });
    await check();
    expect(await alarms()).toMatchObject([
      {
        kind: "missed_webhooks",
        subject: server.url,
        detail: expect.stringContaining("disabled the webhook endpoint"),
      },
    ]);
  });

  test.each<[string, Step]>([
    ["is enabled", { ...OK, webhooks: [webhook("w1", false)] }],
    [
      "is disabled but has an enabled duplicate",
      { ...OK, webhooks: [webhook("w1", true), webhook("w2", false)] },
    ],
    ["has no reported state", { ...OK, webhooks: [webhook("w1", undefined)] }],
    ["is not in the provider's list", { ...OK, webhooks: [webhook("w1", true, "https://a.example/other")] }],
    ["cannot be read for lack of a scope", json(403, { errors: [{ code: "SCOPE_MISSING", message: "?" }] })],
    ["is listed in an unexpected format", { ...OK, webhooks: 3 }],
  ])("raises no alert if it %s", async (_name, step) => {
    subscribedAt(backend.nowMs());
    await signIn();
    server.always(WEBHOOKS, step);
    expect(await check()).toMatchObject({ status: "good" });
    expect(await alarms()).toEqual([]);
  });
});

describe("a period without webhooks", () => {
  const startMs = (): number => backend.nowMs();

  test("raises an alert if a customer subscribed during it", { tags: ["slow"] }, async () => {
    const beginMs = startMs();
    subscribedAt(beginMs);
    await signIn();
    subscribedAt(beginMs + 1.1 * HOUR_MS);
    await backend.advanceMs(2 * HOUR_MS);
    await check();
    expect(await alarms()).toEqual([]);
    await backend.advanceMs(0.2 * HOUR_MS);
    await check();
    expect(await alarms()).toMatchObject([
      { kind: "missed_webhooks", detail: expect.stringContaining(new Date(beginMs).toISOString()) },
    ]);
  });

  test(
    "raises a second alert after an accepted one only when it has lasted as long again",
    { tags: ["slow"] },
    async () => {
      const beginMs = startMs();
      subscribedAt(beginMs);
      await signIn();
      subscribedAt(beginMs + 1.1 * HOUR_MS);
      await backend.advanceMs(2.2 * HOUR_MS);
      await check();
      const [alarm] = await alarms();
      const decision = { reviewId: alarm!._id, decision: "accept", note: "mended" };
      await operatorCaller(backend).mutation("reviews:decide", decision);
      await check();
      expect(await alarms()).toHaveLength(1);
      subscribedAt(beginMs + 3.3 * HOUR_MS);
      await backend.advanceMs(2.2 * HOUR_MS);
      await check();
      expect(await alarms()).toHaveLength(2);
    },
  );

  test("raises no alert if nothing happened at the provider", { tags: ["slow"] }, async () => {
    subscribedAt(startMs());
    await signIn();
    await backend.advanceMs(2.5 * HOUR_MS);
    await check();
    expect(await alarms()).toEqual([]);
  });

  test("is measured from the last delivery", { tags: ["slow"] }, async () => {
    const beginMs = startMs();
    subscribedAt(beginMs);
    await signIn();
    await backend.advanceMs(HOUR_MS);
    const at = new Date(beginMs + HOUR_MS).toISOString();
    await deliverToInbox(backend, customerEvent("payment_succeeded", "event_1", at));
    await runDueFunctions(backend);
    subscribedAt(beginMs + 1.1 * HOUR_MS);
    await backend.advanceMs(2.2 * HOUR_MS);
    await check();
    expect(await alarms()).toEqual([]);
  });

  test("raises no alert for a subscription older than the retained receipts, whose event may have arrived", async () => {
    const { keptMs } = RETENTION.receipts;
    const accountId = await signIn();
    await backend.patchRow(accountId, { createdAtMs: startMs() - 2 * keptMs });
    subscribedAt(startMs() - keptMs - HOUR_MS);
    await check();
    expect(await alarms()).toEqual([]);
    subscribedAt(startMs() - keptMs + 1.1 * HOUR_MS);
    await check();
    expect(await alarms()).toMatchObject([{ kind: "missed_webhooks" }]);
  });
});
