import { randomBytes } from "node:crypto";
import { expect, test } from "vitest";
import { DAY_MS } from "../../../../lib/shared/durations.ts";
import { endAttempt, newDelivery, policyOf, startAttempt } from "../../../../lib/rules/webhooks/delivery.ts";
import { parseWebhookSecret } from "../../../../lib/rules/webhooks/request.ts";

const EVENT = policyOf({ endpointId: "e", kind: "job.expired" });

test.each([
  {
    name: "an alert",
    policy: policyOf({ kind: "dead_event" }),
    timeoutMs: 5_000,
    attempts: 6,
    lastAtMs: 4_355_000,
  },
  { name: "an event", policy: EVENT, timeoutMs: 15_000, attempts: 29, lastAtMs: DAY_MS + 755_000 },
  {
    name: "a test event",
    policy: policyOf({ endpointId: "e", kind: "webhook.test" }),
    timeoutMs: 15_000,
    attempts: 1,
    lastAtMs: 0,
  },
])(
  "$name that always fails is given up after $attempts attempts",
  ({ policy, timeoutMs, attempts, lastAtMs }) => {
    let [delivery, nowMs] = [newDelivery(0), 0];
    while (delivery.nextAttemptAtMs !== null) {
      nowMs = delivery.nextAttemptAtMs;
      delivery = { ...delivery, ...startAttempt(delivery, policy, nowMs) };
      expect(delivery.nextAttemptAtMs! - nowMs).toBeGreaterThan(timeoutMs);
      delivery = {
        ...delivery,
        ...endAttempt(delivery, policy, { attempt: delivery.attempts, error: "500" }, nowMs),
      };
    }
    expect(delivery).toMatchObject({ status: "given_up", attempts, error: "500" });
    expect([nowMs, policy.timeoutMs]).toEqual([lastAtMs, timeoutMs]);
  },
);

test("the result of an attempt that has been superseded is ignored", () => {
  const second = { ...newDelivery(0), attempts: 2 };
  expect(endAttempt(second, EVENT, { attempt: 1, error: null }, 7)).toBeNull();
  expect(endAttempt(second, EVENT, { attempt: 2, error: null }, 7)).toMatchObject({
    status: "sent",
    sentAtMs: 7,
  });
});

test("a delivery whose last attempt was lost is given up", () => {
  const change = startAttempt({ ...newDelivery(0), attempts: EVENT.attemptsMax }, EVENT, 0);
  expect(change).toMatchObject({ status: "given_up", nextAttemptAtMs: null, error: expect.any(String) });
});

test.each([
  undefined,
  "",
  "whsec_",
  randomBytes(32).toString("base64"),
  `whsec_${randomBytes(23).toString("base64")}`,
  `whsec_${randomBytes(65).toString("base64")}`,
  `whsec_${"a".repeat(33)}`,
  `whsec_${"-".repeat(32)}`,
  ` whsec_${randomBytes(24).toString("base64")}`,
])("%j is not a valid secret", (secret) => {
  expect(parseWebhookSecret(secret)).toBeNull();
});
