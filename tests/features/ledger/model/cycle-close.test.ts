import { expect, onTestFinished, test } from "vitest";

import { DAY_MS, MINUTE_MS, SECOND_MS } from "../../../../lib/shared/durations.ts";
import { openKindeLedger, type KindeLedger, METER_READ } from "../../../helpers/kinde-ledger.ts";

/** A customer whose first cycle ends in `leftMs`. The backend models Convex's query cache. */
async function nearCycleEnd(leftMs: number): Promise<KindeLedger> {
  const kinde = await openKindeLedger({ aheadMs: 31 * DAY_MS - leftMs });
  onTestFinished(() => kinde.close());
  await kinde.signIn();
  return kinde;
}

test.each([0, 1, 2, 3, 4, 5, 6, 7, 8, 9])("a cycle closes with its exact total (phase %i)", async (phase) => {
  const seconds = 90 + phase * 7;
  const kinde = await nearCycleEnd(seconds * SECOND_MS);
  let units = 0;
  for (let left = seconds; left > 0; left -= 1) {
    if (left === seconds || left === 8 + phase || left === 7 + phase) {
      await kinde.ledger.clicks(kinde.accountId, 1);
      units += 1;
    }
    await kinde.advance(SECOND_MS);
  }
  await kinde.advance(2 * MINUTE_MS);
  expect((await kinde.ledger.meters())[0]!.cycleEndMs).toBeLessThan(kinde.backend.nowMs());
  const { meters } = await kinde.ledger.reconcile(kinde.accountId);
  expect(meters).toContainEqual(expect.objectContaining({ ledgerUnits: units, meterUnits: units }));
  expect(await kinde.ledger.reviews()).toEqual([]);
});

test(
  "a verified closed meter is read again only on request or after its ledger changes",
  { tags: ["slow"] },
  async () => {
    const kinde = await nearCycleEnd(2 * MINUTE_MS);
    const { ledger, accountId } = kinde;
    const atMs = kinde.backend.nowMs();
    await ledger.clicks(accountId, 7);
    await ledger.report();
    await kinde.advance(63 * MINUTE_MS);
    await ledger.reconcile();
    await kinde.fault("forbidden", { endpoint: METER_READ, count: 100 });
    expect(await ledger.reconcile()).toMatchObject({ status: "good", counts: { match: 1, unread: 0 } });
    expect(await ledger.reconcile(accountId)).toMatchObject({ counts: { unread: 1 } });
    await ledger.clicks(accountId, 1, { atMs });
    expect(await ledger.reconcile()).toMatchObject({ counts: { unread: 1 } });
  },
);
