/**
 * The simulated billing provider. It holds only state, and reuses the Kinde emulator's pure functions for its rules. It
 * is synchronous, and takes its IDs and times from the simulation.
 */
import { fileURLToPath } from "node:url";

import { findPlan, readCatalogue, type Catalogue } from "../../../lib/emulators/kinde/catalogue.ts";
import type { Change } from "../../../lib/emulators/kinde/changes.ts";
import { assignWriteToCycle, type MeterType } from "../../../lib/emulators/kinde/meter-rules.ts";
import { periodAt, type Schedule, type TrialPeriod } from "../../../lib/emulators/kinde/periods.ts";
import {
  buildEventDraft,
  type EventClaims,
  type EventSubject,
} from "../../../lib/emulators/kinde/webhooks-events.ts";
import {
  eventTimeText,
  addEventTime,
  nextEventTime,
  type EventTime,
} from "../../../lib/emulators/kinde/webhooks-times.ts";
import { DAY_MS } from "../../../lib/shared/durations.ts";
import type { RandomChoices } from "./chance.ts";
import { withAddedFeatures } from "./features.ts";

const CATALOGUE_FILE = fileURLToPath(new URL("../../../lib/emulators/kinde/catalogue.json", import.meta.url));
const MADE_WITHIN_MS = 50;
const TRIAL_DAYS = [7, 14, 30];

export interface Customer extends EventSubject {
  readonly signedUpAtMs: number;
}

export interface ProviderAgreement extends Schedule {
  readonly id: string;
  readonly customerId: string;
  readonly planKey: string;
  readonly startedAtMs: number;
  endedAtMs: number | null;
}

export interface MeterRecord {
  readonly id: string;
  readonly value: string;
  readonly type: MeterType;
  readonly usedAtMs: number;
  readonly cycleStartMs: number;
  readonly totalAfterUnits: number | null;
}

export class Provider {
  readonly catalogue: Catalogue = withAddedFeatures(readCatalogue(CATALOGUE_FILE));
  readonly customers: Customer[] = [];
  readonly agreements: ProviderAgreement[] = [];
  /** The billing agreements that an API response has listed with their up-to-date state. */
  readonly listed = new Set<string>();
  /** What the seller reported itself, before Holdfast had usage of the feature. */
  readonly earlierTotals: { agreement: ProviderAgreement; feature: string; record: MeterRecord }[] = [];
  /** While this is set, reads of meters fail. */
  areMetersUnreadable = false;
  /** Kinde's real behaviour is unknown, so this setting varies by seed. */
  readonly trialPeriod: TrialPeriod;
  private readonly meters = new Map<string, MeterRecord[]>();
  private readonly returnedTotals = new Set<string>();
  private lastEvent: EventTime | null = null;
  /** Whether lists include ended billing agreements. Kinde's real behaviour is unknown, so this setting varies by seed. */
  private readonly listsEnded: boolean;
  readonly nowMs: () => number;
  private readonly chance: RandomChoices;
  /** Called for every event, in order. */
  private readonly onEvent: (event: EventClaims, subject: EventSubject) => void;
  /** Whether a plan change starts a new billing period. */
  private readonly startsNewPeriods: boolean;
  private readonly hasTrials: boolean;

  constructor(
    nowMs: () => number,
    chance: RandomChoices,
    onEvent: (event: EventClaims, subject: EventSubject) => void,
    startsNewPeriods: boolean,
    hasTrials: boolean,
  ) {
    this.nowMs = nowMs;
    this.chance = chance;
    this.onEvent = onEvent;
    this.startsNewPeriods = startsNewPeriods;
    this.hasTrials = hasTrials;
    this.trialPeriod = chance.fork("trials").pick(["trial", "trial", "month", "none"]);
    this.listsEnded = chance.fork("lists").happens(1 / 2);
  }

  id(prefix: string): string {
    const hex = () => this.chance.uint32().toString(16).padStart(8, "0");
    const time = Math.floor(this.nowMs()).toString(16).padStart(12, "0");
    return `${prefix}_${time}${hex()}${hex()}${hex().slice(0, 4)}`;
  }

  /**
   * Creates a customer who signed up at `signedUpAtMs`, on the free plan if `hasPlan` is set and otherwise without a
   * plan.
   */
  signUp(name: string, signedUpAtMs: number, hasPlan: boolean): Customer {
    const customer: Customer = {
      userId: this.id("kp"),
      customerId: this.id("customer"),
      email: `${name}@example.com`,
      givenName: name,
      familyName: "Example",
      permissions: [],
      signedUpAtMs,
    };
    this.customers.push(customer);
    if (hasPlan) this.startAgreement(customer, this.catalogue.signUpPlan);
    return customer;
  }

  current({ customerId }: Pick<Customer, "customerId">): ProviderAgreement | null {
    return this.agreements.findLast((one) => one.customerId === customerId && one.endedAtMs === null) ?? null;
  }

  inForceAt(customerId: string, atMs: number): ProviderAgreement | null {
    const isInForce = ({ startedAtMs, endedAtMs }: ProviderAgreement): boolean =>
      startedAtMs <= atMs && (endedAtMs ?? Infinity) > atMs;
    return this.agreements.findLast((one) => one.customerId === customerId && isInForce(one)) ?? null;
  }

  /**
   * Returns a customer's billing agreements as the provider would have listed them at `atMs`. An agreement whose trial
   * began days before the simulation has been listed since then.
   */
  listedAt(customerId: string, atMs: number): ProviderAgreement[] {
    return this.agreements
      .filter((one) => one.customerId === customerId && (one.trialStartMs ?? one.startedAtMs) <= atMs)
      .map((one) => ({ ...one, endedAtMs: (one.endedAtMs ?? Infinity) <= atMs ? one.endedAtMs : null }))
      .filter(({ endedAtMs }) => this.listsEnded || endedAtMs === null);
  }

  /** Changes a customer's plan as the emulator does, by replacing the old billing agreement with a new one. */
  startAgreement(customer: Customer, planKey: string): void {
    const { customerId } = customer;
    const before = this.current(customer);
    if (before !== null) before.endedAtMs = Math.floor(this.nowMs());
    const agreementId = this.id("agreement");
    const startedAtMs = Math.floor(this.nowMs());
    const schedule = this.chooseSchedule(customer, before, startedAtMs);
    this.agreements.push({ id: agreementId, customerId, planKey, startedAtMs, ...schedule, endedAtMs: null });
    const what = { customerId, agreementId, planKey };
    this.emit({ kind: "agreement_created", ...what }, customer);
    if (before === null) this.emit({ kind: "plan_assigned", ...what }, customer);
    else this.emit({ kind: "plan_changed", ...what, oldPlanKey: before.planKey }, customer);
    if ((findPlan(this.catalogue, planKey)?.monthlyPriceCents ?? 0) > 0) this.pay(customer);
    if (before === null) return;
    const ended = { customerId, agreementId: before.id, planKey: before.planKey };
    this.emit({ kind: "agreement_ended", ...ended, replaced: true }, customer);
  }

  /** The trial of a first agreement ends during the run, when the customer's cycle would have ended. */
  private chooseSchedule(
    { signedUpAtMs }: Customer,
    before: ProviderAgreement | null,
    nowMs: number,
  ): Schedule {
    if (this.hasTrials && this.chance.happens(before === null ? 0.4 : 0.1)) {
      const lengthMs = this.chance.pick(TRIAL_DAYS) * DAY_MS;
      const { endMs } = periodAt({ anchorMs: signedUpAtMs }, nowMs);
      const trialStartMs = before === null && endMs - nowMs < DAY_MS ? endMs - lengthMs : nowMs;
      return { trialStartMs, anchorMs: trialStartMs + lengthMs };
    }
    if (before === null) return { anchorMs: signedUpAtMs };
    // A plan change ends a trial.
    return { anchorMs: this.startsNewPeriods ? nowMs : Math.min(before.anchorMs, nowMs) };
  }

  /** Reports usage as the seller did before it switched to Holdfast. */
  reportEarlierTotal(customer: Customer, feature: string, units: number, type: MeterType): void {
    const agreement = this.current(customer)!;
    if (this.write(agreement, feature, { units, type }) === null)
      this.earlierTotals.push({ agreement, feature, record: this.recordsOf(agreement.id, feature).at(-1)! });
  }

  isWrittenByHoldfast(record: MeterRecord): boolean {
    return record.type === "absolute" && !this.earlierTotals.some((each) => each.record === record);
  }

  pay(customer: Customer): void {
    const { id: agreementId, planKey, customerId } = this.current(customer)!;
    this.emit({ kind: "payment_succeeded", customerId, agreementId, planKey }, customer);
  }

  find(agreementId: string): ProviderAgreement | null {
    return this.agreements.find(({ id }) => id === agreementId) ?? null;
  }

  customerOf(customerId: string): Customer | null {
    return this.customers.find((one) => one.customerId === customerId) ?? null;
  }

  /** Writes to a meter. Returns null on success, or the reason for rejecting the write. */
  write(
    agreement: ProviderAgreement,
    featureKey: string,
    write: { readonly units: number; readonly type: MeterType },
  ): { readonly code: string; readonly message: string } | null {
    const nowMs = Math.floor(this.nowMs());
    if (agreement.endedAtMs !== null && nowMs >= agreement.endedAtMs) {
      return { code: "AGREEMENT_ENDED", message: "the agreement has ended before this usage" };
    }
    const liveTotalUnits = this.total(agreement, featureKey);
    const { units: valueUnits, type } = write;
    const placed = assignWriteToCycle(
      { valueUnits, type, usedAtMs: nowMs },
      { ...agreement, nowMs, liveTotalUnits },
    );
    if (placed.kind === "refused") return placed;
    this.recordsOf(agreement.id, featureKey).push({
      id: this.id("meter_usage"),
      value: String(valueUnits),
      type,
      usedAtMs: nowMs,
      cycleStartMs: placed.cycleStartMs,
      totalAfterUnits: placed.totalAfterUnits,
    });
    return null;
  }

  /** Returns the meter's total for the current cycle. */
  total(agreement: ProviderAgreement, featureKey: string): number {
    return this.totalAt(agreement, featureKey, this.nowMs()) ?? 0;
  }

  /** Returns the current total for a read response, and remembers it for `hasReturned`. */
  readTotal(agreement: ProviderAgreement, featureKey: string): number {
    const units = this.total(agreement, featureKey);
    this.returnedTotals.add(`${agreement.id} ${featureKey} ${units}`);
    return units;
  }

  /** Whether a read of the meter ever returned this total. */
  hasReturned(agreementId: string, featureKey: string, units: number): boolean {
    return this.returnedTotals.has(`${agreementId} ${featureKey} ${units}`);
  }

  /** Whether the meter ever had this total. Every meter starts at 0. */
  hasHad(agreementId: string, featureKey: string, units: number): boolean {
    const records = this.recordsOf(agreementId, featureKey);
    return units === 0 || records.some(({ totalAfterUnits }) => totalAfterUnits === units);
  }

  /** Returns the total for the cycle that contains `atMs`, or null if that cycle has no writes. */
  totalAt(agreement: ProviderAgreement, featureKey: string, atMs: number): number | null {
    return this.recordsAt(agreement, featureKey, atMs).at(-1)?.totalAfterUnits ?? null;
  }

  /** Returns the writes in the cycle that contains `atMs`, oldest first. */
  recordsAt(agreement: ProviderAgreement, featureKey: string, atMs: number): MeterRecord[] {
    const { startMs } = periodAt(agreement, atMs);
    return this.recordsOf(agreement.id, featureKey).filter(({ cycleStartMs }) => cycleStartMs === startMs);
  }

  /** Whether a third party wrote to the meter, which the reporter cannot detect. Holdfast writes no deltas. */
  isWrittenByOthers(agreementId: string, featureKey: string): boolean {
    return this.recordsOf(agreementId, featureKey).some(({ type }) => type === "delta");
  }

  recordsOf(agreementId: string, featureKey: string): MeterRecord[] {
    const name = `${agreementId} ${featureKey}`;
    let records = this.meters.get(name);
    if (records === undefined) this.meters.set(name, (records = []));
    return records;
  }

  private emit(change: Change, customer: Customer): void {
    const draft = buildEventDraft(change, customer, this.catalogue);
    const happened = nextEventTime(Math.floor(this.nowMs()), this.lastEvent, () => this.chance.share());
    const time = addEventTime(happened, { ms: draft.afterMs, ns: 0 });
    this.lastEvent = time;
    const madeAt = addEventTime(time, { ms: this.chance.below(MADE_WITHIN_MS), ns: 1 });
    const event: EventClaims = {
      type: draft.type,
      event_id: this.id("event"),
      timestamp: eventTimeText(madeAt),
      event_timestamp: eventTimeText(time),
      source: "user",
      data: draft.data,
    };
    this.onEvent(event, customer);
  }
}
