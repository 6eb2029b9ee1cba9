import { afterEach, beforeEach, expect, test } from "vitest";
import { CHANGE_MS } from "../../../convex/model/subscriptions/renewals/record.ts";
import { type Backend, createBackend } from "../../helpers/backend.ts";

const RECORD = "model/subscriptions/renewals/record";
const FEWER_SEATS = {
  subscriptionId: "sub_1",
  from: { planKey: "team", seats: 5, addOns: {}, isCanceled: false },
  wanted: { isCanceled: false, seats: 2 },
  notBeforeMs: 0,
};
const CANCELED = { ...FEWER_SEATS, wanted: { isCanceled: true } };

let backend: Backend;
beforeEach(async () => {
  backend = await createBackend();
});
afterEach(() => backend.close());

const begin = (renewal: object, isRequest = true): Promise<number | null> =>
  backend.mutation(`${RECORD}:beginWrite`, { subject: "cus_1", renewal, isRequest });
const end = (claim: number | null): Promise<null> =>
  backend.mutation(`${RECORD}:endWrite`, { subject: "cus_1", claim });

async function storedRenewal(): Promise<object> {
  const [reads] = await backend.readAll<{ _id: string; _creationTime: number; renewal: object }>(
    "stripeReads",
  );
  return reads!.renewal;
}

test("a write that ends after its claim has expired leaves the next write's claim in place", async () => {
  const expired = await begin(FEWER_SEATS);
  backend.setClockMs(backend.nowMs() + CHANGE_MS);
  const current = await begin(CANCELED);
  await end(expired);
  await expect(begin(FEWER_SEATS)).rejects.toThrow("in progress");
  await end(current);
  expect(await begin(FEWER_SEATS)).not.toBeNull();
});

test("a read cannot write the renewal that it found before a cancellation", async () => {
  await end(await begin(FEWER_SEATS));
  const stale = await storedRenewal();
  await end(await begin(CANCELED));
  expect(await begin(stale, false)).toBeNull();
  const current = await storedRenewal();
  expect(current).toMatchObject({ wanted: { isCanceled: true } });
  expect(await begin(current, false)).not.toBeNull();
});
