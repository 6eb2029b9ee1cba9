import { ConvexReactClient } from "convex/react";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { toast } from "../../app/components/toast.tsx";
import { WarningClient } from "../../app/components/warning-client.ts";
import { markOnScreen, withoutRequestAdvice } from "../../app/components/warnings.ts";
import { api } from "../../convex/_generated/api";

const NEW = { code: "never_seen_before", message: "Something new happened" };
const OWED = { code: "fee_still_owed", message: "The cycle still owes $12.01" };

afterEach(() => void vi.restoreAllMocks());

/** Sends a request whose result is given, and returns the texts of its toasts. The client never connects. */
async function toastsOf(kind: "mutation" | "action", result: unknown, dryRun = false) {
  vi.spyOn(ConvexReactClient.prototype, kind).mockResolvedValue(result);
  const shown = vi.spyOn(toast, "persistent").mockClear();
  const client = new WarningClient("http://127.0.0.1:1", { skipConvexDeploymentUrlCheck: true });
  const sent =
    kind === "action"
      ? client.action(api.billing.stripeSync.run, { key: "pro", dryRun })
      : client.mutation(api.dashboard.customer.changeLocalPlan, { accountId: "a", dryRun });
  expect(await sent).toBe(result);
  return shown.mock.calls.map(([, text]) => text);
}

test.each(["mutation", "action"] as const)(
  "every warning of any %s is shown, whatever its code",
  async (kind) => {
    expect(await toastsOf(kind, { warnings: [NEW, OWED] })).toEqual([`${NEW.message}.`, `${OWED.message}.`]);
  },
);

test.each([null, "text", [], { warnings: [] }, { warnings: undefined }])(
  "the result %j shows nothing",
  async (result) => {
    expect(await toastsOf("mutation", result)).toEqual([]);
  },
);

test("a dry run's warnings wait for the real request", async () => {
  expect(await toastsOf("mutation", { warnings: [NEW] }, true)).toEqual([]);
});

test("a warning is not repeated while a dialog lists it, even if its amount has moved", async () => {
  const close = markOnScreen([
    { ...OWED, message: "The cycle still owes $12.00" },
    { ...NEW, feature: "images" },
  ]);
  onTestFinished(close);
  expect(await toastsOf("mutation", { warnings: [NEW, OWED] })).toEqual([`${NEW.message}.`]);
  close();
  expect(await toastsOf("mutation", { warnings: [OWED] })).toHaveLength(1);
});

test.each([
  ['The fee stays. To lower it, send "correctFee": true', "The fee stays."],
  ['An edit with "effective": "next_cycle" waits', 'An edit with "effective": "next_cycle" waits.'],
])("removing the advice for requests never empties a warning: %s", (message, shown) => {
  expect(withoutRequestAdvice(message)).toBe(shown);
});

test.each([
  [
    'This changes prices.tokens from "0.05" to "5"',
    "This changes the price of tokens from 0.05 each to 5 each.",
  ],
  [
    'This changes prices.tokens from "0.000003" to "0.00003", prices.images from none to {"perUnits":100,"price":"5"}',
    "This changes the price of tokens from 3 per million to 30 per million, the price of images from none to 5 per started 100.",
  ],
  [
    'This changes prices.tokens from {"tiers":[{"price":"0","upTo":1000000},{"price":"0.000002","upTo":null}]} to none',
    "This changes the price of tokens from tiers (0 each up to 1M and 2 per million beyond) to none.",
  ],
  [
    "This changes includedPerSeat.images from none to 50",
    "This changes each seat's included images from none to 50.",
  ],
  ["The customer keeps its own limits.images (100)", "The customer keeps its own limit of images (100)."],
  [
    'The key "prices.tokens" keeps its prices. It is "5"',
    'The key "prices.tokens" keeps its prices. It is "5".',
  ],
])("a warning names a plan's fields in words: %s", (message, shown) => {
  expect(withoutRequestAdvice(message)).toBe(shown);
});
