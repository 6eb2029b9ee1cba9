import { capWindowHoursOf } from "../../../lib/rules/gate/caps";
import { grantEndMs } from "../../../lib/rules/gate/grants";
import { cycleUnitsSpent, dailyUnitsSpent } from "../../../lib/rules/ledger/days";
import { hasReachedThreshold, type WebhookEvent } from "../../../lib/rules/webhooks/events";
import type { Doc } from "../../_generated/dataModel";
import { endpointsOf, queueWebhook } from "../records/webhooks/queue";
import type { RefusedRequest } from "./refusals";
import { includedPlusRolloverUnits, applicableRolloverUnits } from "./rollover";
import { allowedOverageOf } from "./spendingCap";
import { type BudgetRow, type GateState, grantCountOf } from "./state";
import { termsAt } from "../pricing/terms";
import type { UnitOfWork } from "./unitOfWork";

/**
 * Queues the webhooks that usage and refusals trigger. Each budget, grant and cap window records which of its events
 * were already queued.
 */

type Row = BudgetRow | Doc<"grants"> | Doc<"capWindows">;

/**
 * The maximum number of queued webhook events that a row remembers. This bounds the size of a row whose limit changes
 * often.
 */
const NOTIFIED_MAX = 200;

export async function notifyBudget(unit: UnitOfWork, budget: BudgetRow): Promise<void> {
  // Thresholds are computed from the current terms, which do not apply to a cycle that has ended.
  if (budget.cycle !== unit.cycle.name) return;
  await notifyLimitUse(unit, budget);
  await notifyIncludedUse(unit, budget);
}

/** Queues `usage.threshold_reached` once per limit and percentage. */
async function notifyLimitUse(unit: UnitOfWork, budget: BudgetRow): Promise<void> {
  const { feature, cycle } = budget;
  const type = "usage.threshold_reached";
  if ((await subscribedEndpoints(unit, type)).length === 0) return;
  let limitUnits = (await unit.limitRow(feature))?.limitUnits ?? null;
  if (limitUnits === null) return;
  // With `maxOverage`, the limit changes with the usage, so the event's dedupe name is built from the terms instead.
  const terms = await termsAt(unit, feature);
  const maxOverageUnits = (await allowedOverageOf(unit, terms)) ?? Infinity;
  const cycleUnits = (await includedPlusRolloverUnits(unit, terms)) ?? 0;
  const name = String(Math.min(limitUnits, cycleUnits + maxOverageUnits));
  let { usedUnits } = budget;
  // Daily units raise a `maxOverage` limit every day, so subtract them from both the limit and the usage. If the fixed
  // limit from `limits` is the one that applies, daily units count toward it like other usage.
  const dailyUnits = ((await unit.includedUnder(terms)) ?? 0) - cycleUnits;
  if (
    dailyUnits > 0 &&
    limitUnits <
      ((await terms.limit())?.limitUnits ?? Infinity) + (await applicableRolloverUnits(unit, terms))
  ) {
    limitUnits -= dailyUnits;
    usedUnits -= dailyUnitsSpent(budget);
    if (limitUnits <= 0) return;
  }
  await notifyThresholds(unit, budget, type, limitUnits, { feature, cycle, usedUnits, limitUnits }, name);
}

/** Queues `included.threshold_reached` once per amount of included units and percentage. Daily units do not count. */
async function notifyIncludedUse(unit: UnitOfWork, budget: BudgetRow): Promise<void> {
  const { feature, cycle } = budget;
  const type = "included.threshold_reached";
  if ((await subscribedEndpoints(unit, type)).length === 0) return;
  const includedUnits = await includedPlusRolloverUnits(unit, await termsAt(unit, feature));
  if (includedUnits === null || includedUnits === 0) return;
  // Until the included units are used up, count only the included units spent. Units that were billed before an upgrade
  // did not come from the new allowance.
  const givenUnits = cycleUnitsSpent(budget);
  const usedUnits = givenUnits < includedUnits ? givenUnits : budget.usedUnits - dailyUnitsSpent(budget);
  const data = { feature, cycle, usedUnits, includedUnits };
  await notifyThresholds(unit, budget, type, includedUnits, data, `${includedUnits} included`);
}

/** Queues `grant.threshold_reached` once per grant and percentage. */
export async function notifyGrant(unit: UnitOfWork, grant: Doc<"grants">): Promise<void> {
  const { feature, key, units, usedUnits, expiresAtMs } = grant;
  if (usedUnits === 0 || grantEndMs(grant) <= unit.nowMs) return;
  await notifyThresholds(unit, grant, "grant.threshold_reached", units, {
    feature,
    key,
    units,
    usedUnits,
    expiresAtMs,
  });
}

/**
 * Queues `usage.limit_reached` once per cap window, or else once per cycle and limit. A new grant allows another event,
 * so that a backend is notified each time a top-up runs out.
 */
export async function notifyLimitReached(
  unit: UnitOfWork,
  { feature, refusal }: RefusedRequest,
): Promise<void> {
  if (refusal.code !== "limit_reached" && refusal.code !== "held_by_running_jobs") return;
  const budget = await unit.budget(feature);
  // A lowered limit can put the usage past a threshold without any new usage.
  await notifyBudget(unit, budget);
  const type = "usage.limit_reached";
  const endpoints = await subscribedEndpoints(unit, type);
  if (refusal.code !== "limit_reached" || endpoints.length === 0) return;

  const {
    usedUnits,
    heldUnits,
    limitUnits,
    requestedUnits,
    cap,
    resetsAtMs = refusal.nextCycleStartMs,
  } = refusal;
  const numbers = { usedUnits, heldUnits, limitUnits, requestedUnits, resetsAtMs };
  const data = { feature, cycle: budget.cycle, ...numbers, cap };
  const definition = (await termsAt(unit, feature)).caps.find(({ key }) => key === cap?.key);
  if (definition === undefined) {
    const name = `limit of ${limitUnits} with ${grantCountOf(unit.account, feature)} grants`;
    return await notifyOnce(unit, budget, name, type, data, endpoints);
  }
  const window = await unit.window(definition, cap?.value ?? null);
  // A refusal must not open a cap window that starts at first use. If that window is not open yet, record the event on
  // the budget instead.
  const row =
    window.id === null && capWindowHoursOf(definition.per) !== null ? budget : await unit.openWindow(window);
  await notifyOnce(unit, row, `cap ${definition.key} of ${window.units}`, type, data, endpoints);
}

async function notifyThresholds(
  unit: UnitOfWork,
  row: Row,
  type: WebhookEvent,
  sizeUnits: number,
  data: { readonly feature: string; readonly usedUnits: number; readonly [field: string]: unknown },
  sizeName: string = String(sizeUnits),
): Promise<void> {
  const endpoints = await subscribedEndpoints(unit, type);
  for (const threshold of endpoints.flatMap(({ thresholds }) => thresholds).toSorted((a, b) => a - b)) {
    if (!hasReachedThreshold(data.usedUnits, sizeUnits, threshold)) return;
    const receivers = endpoints.filter(({ thresholds }) => thresholds.includes(threshold));
    const name = `${threshold}% of ${sizeName}`;
    // All later usage passes here too, and must not read the grants for an event that was already queued.
    if (row.notified?.includes(name)) continue;
    const balanceUnits = await unit.prepaidBalance(data.feature);
    await notifyOnce(unit, row, name, type, { ...data, threshold, balanceUnits }, receivers);
  }
}

async function notifyOnce(
  unit: UnitOfWork,
  row: Row,
  name: string,
  type: WebhookEvent,
  data: object,
  endpoints: readonly Doc<"webhookEndpoints">[],
): Promise<void> {
  const { notified = [] } = row;
  if (notified.includes(name)) return;
  unit.markNotified(row, [...notified, name].slice(-NOTIFIED_MAX));
  await queueWebhook(unit.ctx, { type, account: unit.account, data, nowMs: unit.nowMs }, endpoints);
}

export async function subscribedEndpoints(
  unit: GateState,
  type: WebhookEvent,
): Promise<Doc<"webhookEndpoints">[]> {
  const endpoints = await unit.once("endpoints", () => endpointsOf(unit.ctx, unit.account));
  return endpoints.filter(({ events }) => events.includes(type));
}
