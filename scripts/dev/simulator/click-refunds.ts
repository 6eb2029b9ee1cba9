import type { RandomChoices } from "./chance.ts";
import { mutate } from "./pricing-steps.ts";
import { OPERATOR_KEY_HASH } from "./server.ts";
import { checkInvariant } from "./violation.ts";
import type { SimulatedWorld } from "./world.ts";

const PERIOD_MS_MAX = 60_000;
/** A row's creation time is when its transaction began, which can be this long before others see the row. */
const COMMIT_MS_MAX = 2_000;

/** Refunds one click, a period, or all clicks of a link. Sometimes the request is sent twice at once. */
export async function refundClicks(world: SimulatedWorld, chance: RandomChoices): Promise<void> {
  const clicks = world.checks.mirror
    .docs("entries")
    .flatMap(({ origin, key, atMs }) =>
      origin.kind === "click" ? { linkId: origin.linkId, key, atMs } : [],
    );
  if (clicks.length === 0) return;
  const { linkId, key, atMs } = chance.pick(clicks);
  const period = { fromMs: atMs - chance.below(PERIOD_MS_MAX), toMs: atMs + 1 };
  const args = { linkId, ...chance.pick([{ clickKey: key }, period, period, {}]) };
  // After the clock has stepped back, the period can be in the future.
  const send = (): Promise<unknown> =>
    mutate(world, OPERATOR_KEY_HASH, "clickRefunds:start", args, ["invalid"]);
  const results = await Promise.all(chance.happens(0.3) ? [send(), send()] : [send()]);
  world.trace.note(`clicks refunded: ${JSON.stringify([args, results])}`);
}

export function checkClickRefunds(world: SimulatedWorld): void {
  const [refunds, entries] = [world.checks.mirror.docs("clickRefunds"), world.checks.mirror.docs("entries")];
  const refunded = new Set(
    entries.map(({ origin, correctsEntryId }) => origin.kind === "take_back" && correctsEntryId),
  );
  let refundedUnits = 0;
  for (const entry of entries) {
    const { origin, atMs, key, units } = entry;
    if (origin.kind !== "click") continue;
    const covering = refunds.filter(
      ({ linkId, fromMs, toMs, clickKey = key }) =>
        units > 0 && linkId === origin.linkId && clickKey === key && atMs >= fromMs && atMs < toMs,
    );
    const isRefunded = refunded.has(entry._id);
    refundedUnits += Number(isRefunded);
    // A click that is recorded during a refund may or may not be reached.
    checkInvariant(
      isRefunded
        ? covering.length > 0
        : covering.every(({ _creationTime }) => _creationTime < entry._creationTime + COMMIT_MS_MAX),
      "exactly the selected clicks are refunded",
      () => JSON.stringify({ entry, covering }),
    );
  }
  checkInvariant(
    refunds.every(({ position }) => position === null) &&
      refunds.reduce((sum, { newUnits }) => sum + newUnits, 0) === refundedUnits,
    "all refunds of clicks finish, and count each click once",
    () => JSON.stringify({ refundedUnits, refunds }),
  );
}
