import { expect, onTestFinished, test, vi } from "vitest";
import { METER_WRITE } from "../../helpers/kinde-ledger.ts";
import { at, openSeller, type Seller } from "./kinde-seller.ts";

/** Reports the cycle's only usage, and returns a function that refunds it. */
async function useOnce(seller: Seller, units = 5000, feature = "tokens") {
  await seller.link();
  const jobId = await seller.use(units, feature);
  await seller.report();
  return () =>
    feature === "clicks" ? seller.use(-units, feature) : seller.api("POST /usage/refunds", { jobId });
}

test.each([
  ["tokens", 5000, false, [5000, 1]],
  ["clicks", 5000, true, [5000, 1]],
  ["images", 1, false, [1]],
])(
  "a full refund of %s leaves 1 on a meter that rejects 0, and nothing open",
  async (feature, units, isTeam, totals) => {
    const seller = await openSeller({ isTeam });
    await (
      await useOnce(seller, units, feature)
    )();
    await seller.report();
    for (const date of ["2026-10-06", "2026-11-06"]) {
      await seller.jumpTo(at(date));
      const meters = [
        { ledgerUnits: 0, meterUnits: 1, status: "proven", cause: expect.stringContaining("rejects") },
      ];
      expect(await seller.reconcile()).toMatchObject({ status: "good", meters });
    }
    expect(await seller.totals(feature)).toEqual(totals);
    expect([await seller.openReviews(), await seller.rows("marks")]).toEqual([[], []]);
  },
);

test("the meter is set to 0 if Kinde takes it", async () => {
  const seller = await openSeller();
  const refund = await useOnce(seller);
  const realFetch = fetch;
  const spy = vi.spyOn(globalThis, "fetch").mockImplementation((url, init) => {
    const isZero = typeof init?.body === "string" && init.body.includes('"meter_value":"0"');
    const delta = {
      ...JSON.parse(isZero ? (init.body as string) : "{}"),
      meter_value: -5000,
      meter_type_code: "delta",
    };
    return realFetch(url, isZero ? { ...init, body: JSON.stringify(delta) } : init);
  });
  onTestFinished(() => spy.mockRestore());
  await refund();
  await seller.report();
  expect(await seller.totals()).toEqual([5000, 0]);
  expect(await seller.reconcile()).toMatchObject({ meters: [{ meterUnits: 0, cause: null }] });
});

test("the reconciler's repair to 1 is confirmed, and its evidence says why", async () => {
  const seller = await openSeller();
  await (
    await useOnce(seller)
  )();
  const meters = [
    { status: "repaired_and_confirmed", readBackUnits: 1, cause: expect.stringContaining("rejects") },
  ];
  expect(await seller.reconcile()).toMatchObject({ status: "good", meters });
});

test("a lost response is confirmed by reading 1 back, and later usage is billed in full", async () => {
  const seller = await openSeller();
  const refund = await useOnce(seller);
  await seller.control("/control/faults", { fault: "lost_reply", endpoint: METER_WRITE, count: 1 });
  await refund();
  for (let run = 0; run < 5; run += 1) await seller.report();
  expect(await seller.rows("reports")).toMatchObject([{ state: { unsure: null, attempts: 0 } }]);
  await seller.use(300);
  await seller.report();
  expect(await seller.totals()).toEqual([5000, 1, 300]);
});

test("a single unit that is refunded after its cycle is still reviewed", async () => {
  const seller = await openSeller();
  const refund = await useOnce(seller, 1, "images");
  await seller.jumpTo(at("2026-11-06"));
  await refund();
  await seller.report();
  await seller.reconcile();
  expect(await seller.openReviews()).toEqual(["late_usage"]);
});

test("a meter that cannot be read is not set to 1, and its review lasts until it can", async () => {
  const seller = await openSeller();
  const refund = await useOnce(seller);
  await seller.breakMeterReads("forbidden");
  await refund();
  await seller.report();
  expect(await seller.openReviews()).toEqual(["zero_rejected"]);
  await seller.endFaults();
  await seller.report();
  expect([await seller.totals(), await seller.openReviews()]).toEqual([[5000, 1], []]);
});

test("a second run after the repair to 1 adds no evidence", async () => {
  const seller = await openSeller();
  const refund = await useOnce(seller);
  await refund();
  await seller.reconcile();
  await seller.reconcile();
  expect(await seller.rows("evidence")).toMatchObject([{ ledgerUnits: 0, readBackUnits: 1 }]);
});
