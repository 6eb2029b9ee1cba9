import { expect, test } from "vitest";
import type { Usage } from "../../../../app/components/billing/limit-warning.ts";
import { quotaWarning } from "../../../../app/app/quota-warning.ts";
import { nextChangeMs, usageTotalsWithGrants } from "../../../../app/components/billing/usage-totals.ts";
import { DAY_MS } from "../../../../lib/shared/durations.ts";
import { openPricedProduct } from "../../../helpers/pricing.ts";

const DAILY = { key: "daily", feature: "tokens", units: 100, per: "day" };
const limit = (tokens: number | null, ...caps: object[]) => ({ limits: { tokens }, caps });

// Columns: plan, granted units, used units, held units, the alert's tone and title, whether the alert offers plans, and
// the size of the usage bar.
test.each<[object | null, number, number, number, string | null, boolean, number | null]>([
  [limit(0), 500, 100, 0, null, false, 500],
  [null, 500, 0, 0, null, false, 500],
  [null, 500, 400, 0, "warn 80% of your quota is used", false, 500],
  [null, 500, 100, 400, "warn Running jobs hold the remaining quota", false, 500],
  [null, 500, 500, 0, "bad You have no prepaid tokens left", true, 500],
  [limit(1000), 500, 900, 0, null, false, 1500],
  [limit(1000), 500, 1100, 0, "warn You are using prepaid units", false, 1500],
  [limit(1000), 500, 1500, 0, "bad Limit reached (100%)", true, 1500],
  [limit(1000, DAILY), 0, 80, 0, "warn 80% of a usage cap is used", false, 1000],
  [limit(1000, DAILY), 0, 10, 90, "warn Running jobs hold the rest of a usage cap", false, 1000],
  [limit(null, DAILY), 500, 100, 0, "bad Usage cap reached", false, null],
  [limit(1000, { ...DAILY, counts: "plan" }), 500, 100, 0, null, false, 1500],
  [limit(1000, { ...DAILY, by: "member" }), 0, 100, 0, null, false, 1000],
])("plan %j, %i prepaid, %i used, %i held: %s", async (plan, prepaid, used, held, alert, offers, whole) => {
  const product = await openPricedProduct(plan);
  if (prepaid > 0) await product.grant("top-up", prepaid);
  if (used > 0) await product.use(used);
  if (held > 0) await product.hold(held);
  const usage: Usage = await product.usage();
  const words = quotaWarning(usage, String, true);
  expect(words && `${words.tone} ${words.title}`).toBe(alert);
  expect(words?.offersPlans ?? false).toBe(offers);
  expect(usageTotalsWithGrants(usage)).toMatchObject({
    usedUnits: used,
    heldUnits: held,
    limit: { limitUnits: whole },
  });
});

test("usage is read again when a cap window resets or a grant expires", async () => {
  const { grant, usage, jumpTo, backend } = await openPricedProduct(limit(1000, DAILY));
  const expiresAtMs = backend.nowMs() + DAY_MS;
  await grant("trial", 5, { expiresAtMs });
  expect(nextChangeMs(await usage())).toBe(Date.parse("2026-10-11T00:00Z"));
  await jumpTo("2026-10-11T00:00Z");
  expect(nextChangeMs(await usage())).toBe(expiresAtMs);
});
