import { expect, onTestFinished, test } from "vitest";

import { DAY_MS, MINUTE_MS, SECOND_MS } from "../../../lib/shared/durations.ts";
import { openKindeLedger, type KindeLedger } from "../../helpers/kinde-ledger.ts";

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
    if (left === seconds || (left < 60 && left > 12 + phase)) {
      await kinde.ledger.clicks(kinde.accountId, 1);
      units += 1;
    }
    await kinde.advance(SECOND_MS);
  }
  await kinde.advance(2 * MINUTE_MS);
  expect((await kinde.ledger.meters())[0]!.cycleEndMs).toBeLessThan(kinde.backend.nowMs());
  expect((await kinde.records()).at(-1)).toBe(String(units));
  expect(await kinde.ledger.reviews()).toEqual([]);
});
