import {
  type LimitProvider,
  type MeterFailure,
  type MeterRef,
  NO_PLAN,
  type NoMeter,
  type TotalRead,
  type TotalWrite,
} from "../../rules/billing/provider.ts";
import type { KindeClient } from "./client.ts";
import { type CycleTotal, liveTotalOf, totalOfCycle } from "./cycle-total.ts";
import { type EntitlementsRead, firstSubscribedMs } from "./entitlements.ts";
import { limitOf } from "../../rules/billing/entitlements.ts";
import type { Failure } from "./failure.ts";
import type { MeterAddress } from "./meters.ts";
import { CYCLES_APART_MS_MAX } from "../../rules/metering/report-state.ts";
import { WAIT_MS_MAX } from "../../shared/due.ts";

export interface KindeProviderPorts {
  /** The billing customer of an account; null while none is known. */
  readonly customerIdOf: (accountId: string) => Promise<string | null>;
}

/**
 * Limits and meters at Kinde. The name of a feature is its Key there.
 *
 * A customer without an entitlement to the feature has a limit of 0. Kinde answered, so this is no outage, during
 * which the last limit would go on serving; and it does not stand in the way of a request itself, so whatever is let
 * through here is given away. Unlimited is said by an entitlement without a maximum, never by its absence.
 */
export function kindeProvider(client: KindeClient, { customerIdOf }: KindeProviderPorts): LimitProvider {
  return {
    async readLimit(accountId, feature) {
      const customerId = await customerIdOf(accountId);
      if (customerId === null) return { kind: "failed", reason: NO_PLAN };
      const answer = await client.readEntitlements({ customerId });
      if (answer.kind === "failed") return { kind: "failed", reason: answer.message };
      const limit = limitOf(answer.entitlements, feature);
      return {
        kind: "read",
        limitUnits: limit.kind === "none" ? 0 : limit.limitUnits,
        ...summarize(answer.plans),
        entitlements: [...answer.entitlements],
      };
    },

    async setTotal(meter, totalUnits, startBeforeMs) {
      const { agreementId, feature: featureKey } = meter;
      if (agreementId === null) return noAgreement(meter);
      if (!meter.hasBegun) {
        const refusal = await beforeItsCycle(client, { agreementId, featureKey }, meter);
        if (refusal !== null) return refusal;
      }
      // Kinde may reject a value of 0, so it is only sent to a meter that shows something else.
      if (totalUnits === 0 && (await showsTotal(client, { agreementId, featureKey }, 0)))
        return { kind: "set" };
      const answer = await client.writeMeter({ agreementId, featureKey, totalUnits, startBeforeMs });
      if (answer.kind !== "failed") return { kind: "set" };
      return isUnpriced(answer)
        ? await withoutPrice(client, { agreementId, featureKey }, totalUnits, answer)
        : meterFailure(answer);
    },

    async readTotal(meter) {
      const { agreementId, feature: featureKey } = meter;
      if (agreementId === null) return noAgreement(meter);
      const answer = await client.readMeter({ agreementId, featureKey });
      return answer.kind === "failed" ? meterFailure(answer) : readOf(liveTotalOf(answer));
    },

    async readClosedTotal(meter) {
      const { agreementId, feature: featureKey, cycleStartMs: startMs, cycleEndMs: endMs } = meter;
      if (agreementId === null) return noAgreement(meter);
      const answer = await client.readMeter({ agreementId, featureKey, sinceMs: startMs, closedAtMs: endMs });
      if (answer.kind === "failed") return meterFailure(answer);
      return readOf(totalOfCycle(answer, { startMs, endMs }));
    },
  };
}

/** The newest plan is the one in force. */
function summarize(plans: EntitlementsRead["plans"]): {
  planKey: string | null;
  subscribedAtMs: number | null;
} {
  const byStart = plans.toSorted((a, b) => (a.subscribedAtMs ?? 0) - (b.subscribedAtMs ?? 0));
  return { planKey: byStart.at(-1)?.key ?? null, subscribedAtMs: firstSubscribedMs(plans) };
}

/**
 * A total goes to the cycle that the provider is in. Where that is still the one before, because its clock is behind ours
 * or its cycles begin later, the first total of a new cycle would take the place of a whole month. What the provider lists
 * of its current cycle tells: a record from before ours began. One of the last minute before may be of either, so nobody
 * asks within the first minute (`opensAtMs` in report.ts). Whoever may write and not read is let through.
 */
async function beforeItsCycle(
  client: KindeClient,
  address: MeterAddress,
  { cycle, cycleStartMs }: MeterRef,
): Promise<MeterFailure | null> {
  const answer = await client.readMeter(address);
  if (answer.kind === "failed") return answer.code === "forbidden" ? null : meterFailure(answer);
  const isBefore = answer.records.some(({ usedAtMs }) => usedAtMs < cycleStartMs - CYCLES_APART_MS_MAX);
  if (!isBefore) return null;
  const reason = `the provider has not started cycle ${cycle} yet, so a report would overwrite the previous total`;
  return { kind: "failed", reason, retryAfterMs: null, committed: "no", isRefused: false };
}

/**
 * Kinde hands usage on to a meter at Stripe, which a feature without a price does not have. People report that the write
 * is then refused with this code although Kinde has stored the total.
 */
function isUnpriced({ errorCode }: Failure): boolean {
  return errorCode?.toLowerCase() === "meter_not_found";
}

/**
 * What the meter shows tells whether the total was stored. Where it was not, somebody has to
 * give the feature a price first, so there is no hurry.
 */
async function withoutPrice(
  client: KindeClient,
  address: MeterAddress,
  totalUnits: number,
  refusal: Failure,
): Promise<TotalWrite> {
  if (await showsTotal(client, address, totalUnits)) return { kind: "set" };
  return { ...meterFailure(refusal), retryAfterMs: WAIT_MS_MAX };
}

/** False also when the meter cannot be read. */
async function showsTotal(client: KindeClient, address: MeterAddress, totalUnits: number): Promise<boolean> {
  const answer = await client.readMeter(address);
  if (answer.kind === "failed") return false;
  const total = liveTotalOf(answer);
  return total.kind === "total" && total.totalUnits === totalUnits;
}

function readOf(total: CycleTotal): TotalRead {
  return total.kind === "total"
    ? { kind: "read", totalUnits: total.totalUnits }
    : { kind: "untold", reason: total.reason };
}

function noAgreement({ feature }: MeterRef): NoMeter {
  return { kind: "no_meter", reason: `the account has no agreement to meter ${feature} under` };
}

function meterFailure({ code, message, retryAfterMs, committed }: Failure): MeterFailure {
  const isRefused = code === "rejected" || code === "not_found";
  return { kind: "failed", reason: message, retryAfterMs, committed, isRefused };
}
