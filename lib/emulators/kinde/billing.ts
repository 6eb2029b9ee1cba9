/**
 * A billing agreement (Kinde's word for a subscription) records a customer's current or past plan. A plan change
 * creates a new agreement and ends the old one.
 */
import { DAY_MS } from "../../shared/durations.ts";
import { recordChange } from "./changes.ts";
import { findPlan, type Feature, type Plan } from "./catalogue.ts";
import type { Emulator } from "./context.ts";
import { timeOrderedId } from "./ids.ts";
import type { Schedule } from "./periods.ts";

export interface Agreement {
  readonly id: string;
  readonly customerId: string;
  readonly planKey: string;
  readonly startedAtMs: number;
  /** Null while the billing agreement is active. */
  readonly endedAtMs: number | null;
}

interface Row {
  id: string;
  customer_id: string;
  plan_key: string;
  started_at_ms: number;
  ended_at_ms: number | null;
}

const SELECT = "SELECT id, customer_id, plan_key, started_at_ms, ended_at_ms FROM agreements";

/**
 * Puts the customer on a plan, and ends their current Kinde billing agreement (subscription) if they have one. The plan
 * must be in the catalogue.
 */
export function startAgreement(emulator: Emulator, customerId: string, planKey: string): Agreement {
  const { storage, catalogue } = emulator;
  const before = currentAgreement(emulator, customerId);
  if (before !== null) markEnded(emulator, before);
  const nowMs = emulator.nowMs();
  const agreementId = timeOrderedId("agreement", nowMs);
  storage.run(
    `INSERT INTO agreements (id, customer_id, plan_key, started_at_ms, seq)
     VALUES (?, ?, ?, ?, (SELECT coalesce(max(seq), 0) + 1 FROM agreements))`,
    agreementId,
    customerId,
    planKey,
    nowMs,
  );
  const details = { customerId, agreementId, planKey };
  recordChange(emulator, { kind: "agreement_created", ...details });
  if (before === null) recordChange(emulator, { kind: "plan_assigned", ...details });
  else recordChange(emulator, { kind: "plan_changed", ...details, oldPlanKey: before.planKey });
  const agreement = findAgreement(emulator, agreementId)!;
  const isTrial = scheduleOf(emulator, agreement).trialStartMs !== undefined;
  if ((findPlan(catalogue, planKey)?.monthlyPriceCents ?? 0) > 0 && !isTrial) {
    recordChange(emulator, { kind: "payment_succeeded", ...details });
  }
  if (before !== null) recordEnd(emulator, before, true);
  return agreement;
}

export function endAgreement(emulator: Emulator, agreement: Agreement): void {
  markEnded(emulator, agreement);
  recordEnd(emulator, agreement, false);
}

function markEnded(emulator: Emulator, { id }: Agreement): void {
  emulator.storage.run(
    "UPDATE agreements SET ended_at_ms = ? WHERE id = ? AND ended_at_ms IS NULL",
    emulator.nowMs(),
    id,
  );
}

function recordEnd(emulator: Emulator, { id, customerId, planKey }: Agreement, replaced: boolean): void {
  recordChange(emulator, { kind: "agreement_ended", customerId, agreementId: id, planKey, replaced });
}

export function currentAgreement({ storage }: Emulator, customerId: string): Agreement | null {
  return toAgreement(
    storage.get<Row>(`${SELECT} WHERE customer_id = ? AND ended_at_ms IS NULL ORDER BY seq DESC`, customerId),
  );
}

export function findAgreement({ storage }: Emulator, id: string): Agreement | null {
  return toAgreement(storage.get<Row>(`${SELECT} WHERE id = ?`, id));
}

/**
 * Returns all of a customer's Kinde billing agreements (subscriptions): the active agreement first, then the ended
 * ones, newest first.
 */
export function agreementsOf({ storage }: Emulator, customerId: string): Agreement[] {
  return storage
    .all<Row>(`${SELECT} WHERE customer_id = ? ORDER BY ended_at_ms IS NULL DESC, seq DESC`, customerId)
    .map((row) => toAgreement(row)!);
}

/**
 * Returns the start of the subscription. That is the start of the customer's first agreement, or this agreement's own
 * start if a plan change starts a new cycle.
 */
export function subscribedAtMs({ config, storage }: Emulator, agreement: Agreement): number {
  if (config.planChange === "new_cycle") return agreement.startedAtMs;
  const row = storage.get<{ at_ms: number | null }>(
    "SELECT min(started_at_ms) AS at_ms FROM agreements WHERE customer_id = ?",
    agreement.customerId,
  );
  return row?.at_ms ?? agreement.startedAtMs;
}

/** Returns an agreement's billing periods. A plan change during a trial ends the trial. */
export function scheduleOf(emulator: Emulator, agreement: Agreement): Schedule {
  const newestFirst = agreementsOf(emulator, agreement.customerId);
  const trial = newestFirst
    .slice(newestFirst.findIndex(({ id }) => id === agreement.id))
    .findLast((each) => planOf(emulator, each)?.trialDays !== undefined);
  if (trial === undefined) return { anchorMs: subscribedAtMs(emulator, agreement) };
  const trialEndMs = trial.startedAtMs + planOf(emulator, trial)!.trialDays! * DAY_MS;
  if (trial.id === agreement.id) return { anchorMs: trialEndMs, trialStartMs: trial.startedAtMs };
  const isContinued = emulator.config.planChange === "same_cycle";
  return { anchorMs: isContinued ? Math.min(trialEndMs, trial.endedAtMs!) : agreement.startedAtMs };
}

export interface Entitlement {
  readonly id: string;
  readonly feature: Feature;
}

/** Returns a billing agreement's entitlements. Each id is derived from the agreement and the feature, so it is stable. */
export function entitlementsOf({ catalogue }: Emulator, agreement: Agreement | null): Entitlement[] {
  if (agreement === null) return [];
  const features = findPlan(catalogue, agreement.planKey)?.features ?? [];
  return features.map((feature) => ({ id: entitlementId(agreement.id, feature.key), feature }));
}

export function entitlementId(agreementId: string, featureKey: string): string {
  return `entitlement_${agreementId.replace(/^agreement_/, "")}_${featureKey}`;
}

export function planOf({ catalogue }: Emulator, agreement: Agreement): Plan | null {
  return findPlan(catalogue, agreement.planKey);
}

function toAgreement(row: Row | null): Agreement | null {
  if (row === null) return null;
  return {
    id: row.id,
    customerId: row.customer_id,
    planKey: row.plan_key,
    startedAtMs: row.started_at_ms,
    endedAtMs: row.ended_at_ms,
  };
}

export function deleteBilling({ storage }: Emulator, customerId: string): void {
  storage.run(
    "DELETE FROM meter_records WHERE agreement_id IN (SELECT id FROM agreements WHERE customer_id = ?)",
    customerId,
  );
  storage.run("DELETE FROM agreements WHERE customer_id = ?", customerId);
}
