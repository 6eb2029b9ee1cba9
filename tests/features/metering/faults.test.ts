/** @module-tag slow */
import { expect, test, vi } from "vitest";
import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from "../../../lib/shared/durations.ts";
import { createMeterEvent, connectStripe } from "../../../lib/providers/stripe/client.ts";
import type { MeterEvent } from "../../../lib/providers/stripe/validators.ts";
import type { StripeFault } from "../../../lib/emulators/stripe/api.ts";
import { openStripe, STRIPE_ENV } from "../../helpers/stripe.ts";
import { sizeForRun } from "../../helpers/size.ts";

const CUSTOMERS = sizeForRun(20, 200);
const END_MS = Date.UTC(2026, 10, 10, 12, 0, 20);
const FAULTS: readonly StripeFault[] = [
  "lost",
  "lost",
  "recorded_503",
  "503",
  "bare_503",
  "429",
  "unreachable",
];

test("Stripe's totals equal the ledger for every customer across a cycle end, with faults and restarts", async () => {
  const { stripe, as, link, use, refund, pass, restart, reviews, backend, operator } = await openStripe();
  let seed = 1;
  const random = (count: number): number => (seed = (seed * 48_271) % 2_147_483_647) % count;
  const ids = Array.from({ length: CUSTOMERS }, (_, index) => `c${index}`);
  // Offset the start, so that cycles end in the middle of a minute.
  await pass(20 * SECOND_MS);
  for (const id of ids) await link(id, { included: { tokens: 50 } });
  await pass(31 * DAY_MS - 3 * MINUTE_MS);
  stripe.fault = () => FAULTS[random(FAULTS.length * 2)] ?? null;

  /** Simulates senders that die before or after their request, without recording the result. */
  async function crashSenders(): Promise<void> {
    const fetching = vi.spyOn(globalThis, "fetch").mockImplementation(stripe.fetch);
    const marks = await backend().readAll<{ _id: string; _creationTime: number; meterId: string }>("marks");
    for (const { meterId } of marks.filter(() => random(4) === 0)) {
      const { event } = await backend().mutation<{ event?: MeterEvent }>("model/metering/reports:claim", {
        meterId,
      });
      if (event !== undefined && random(2) === 0)
        await Promise.allSettled([createMeterEvent(connectStripe(STRIPE_ENV), event)]);
    }
    fetching.mockRestore();
    await restart();
  }

  const used = [new Map<string, number>(), new Map<string, number>()] as const;
  for (let round = 0; round < 4; round += 1) {
    const cycle = used[backend().nowMs() < END_MS ? 0 : 1];
    for (const id of ids) {
      const units = 60 + random(500);
      await use(id, units);
      cycle.set(id, (cycle.get(id) ?? 0) + units);
      if (random(10) === 0) await refund(id, await use(id, 1 + random(50)));
    }
    await crashSenders();
    await pass(89 * SECOND_MS);
  }
  stripe.fault = () => null;
  for (let minute = 0; minute < 3; minute += 1) await pass(MINUTE_MS);

  for (const id of ids) {
    const billable = used.map((cycle) => (cycle.get(id) ?? 0) - 50);
    const ledger = [];
    for (const cycle of ["2026-10", "2026-11"])
      ledger.push((await as(id)(`GET /usage/statement?cycle=${cycle}`)).lines[0].units);
    const sent = [stripe.total(`cus_${id}`, 0, END_MS), stripe.total(`cus_${id}`, END_MS)];
    expect({ id, ledger, sent }).toEqual({ id, ledger: billable, sent: billable });
  }
  expect(stripe.counts.duplicates).toBeGreaterThan(CUSTOMERS / 2);
  await pass(2 * HOUR_MS);
  await operator("POST /ops/reconcile");
  const evidence = await backend().readAll<{ _id: string; _creationTime: number; status: string }>(
    "evidence",
  );
  expect(evidence.map(({ status }) => status)).toEqual(Array.from({ length: 2 * CUSTOMERS }, () => "proven"));
  expect(await reviews()).toEqual([]);
}, 240_000);
