/** One customer's bill, replayed from its operations by the rules in the docs. It uses none of the product's code. */
import { DAY_MS } from "../../../../lib/shared/durations.ts";
import { SumsByKey } from "../sums.ts";
import { type Charge, Charges, type UnitParts, unlinkedLineOf } from "./charges.ts";
import { DailyUnits } from "./days.ts";
import { followsChange, type HoldWithTerms, lend, returnUnspent } from "./holds.ts";
import { chooseJobPlan, type KeptUnits } from "./job-plan.ts";
import type {
  CapSetting,
  EventRequest,
  GrantRequest,
  Hold,
  Operation,
  RecordedIds,
  Settlement,
} from "./operations.ts";
import { sumHeldUnits, type Capacity, CapacityCalculator, windowName } from "./capacity.ts";
import type { Claim, StayShare } from "./regainable.ts";
import {
  cycleCapsOf,
  monthlyUnits,
  type ExpectedStatementLine,
  stripeCustomerOfLine,
  type Terms,
} from "./terms.ts";
import { TermsTimeline } from "./timeline.ts";

interface Usage extends Capacity {
  readonly line: ExpectedStatementLine;
  /**
   * The statement line's terms. If a job is billed under a plan that the customer has since left, these combine that
   * plan with the customer's current settings.
   */
  readonly terms: Terms;
  readonly units: number;
  readonly nowMs: number;
  /** Set for a job that spans a change. */
  readonly claim?: Claim;
  /** An event's date, or a job's start. */
  readonly datedMs?: number;
  /** The cycle whose limit and included units apply. */
  readonly budgetCycle: string;
  /** A job's units that count as included, because they were free when it held them. */
  readonly kept?: KeptUnits;
  /** A job's units that no grant pays for, because they were free when it held them. */
  readonly heldFreeUnits?: number;
  /** The highest limit under which a job held its units. */
  readonly heldLimitUnits: number;
  /**
   * The size of each window of a cap with `counts: "plan"`, by window name. These caps do not count units paid by
   * grants.
   */
  readonly planWindows: ReadonlyMap<string, number>;
  /** Returns the maximum number of units that this usage can take from a grant. */
  readonly maxDrawFrom: (grant: GrantRequest) => number;
  /**
   * Grants that expired or were revoked while the job ran. Some of the job's usage may go unpaid, up to the unused
   * units of these grants.
   */
  readonly lapsed: readonly GrantRequest[];
  /** Given the units paid, returns how many count against each cap window that is not in `planWindows`. */
  readonly countOthers: (paidUnits: number) => Draw[];
  readonly recorded: RecordedIds | null;
}

type Draw = readonly [balance: string, units: number];

export class Bill {
  timeline: TermsTimeline = new TermsTimeline();
  readonly charges: Charges;
  readonly grants: GrantRequest[] = [];
  /** The units spent from each balance, by names such as `used tokens 2026-10` and `grant top-up`. */
  readonly spent: SumsByKey = new SumsByKey();
  readonly days: DailyUnits = new DailyUnits();
  private readonly revoked = new Set<string>();
  /** The holds of running jobs. */
  holds: HoldWithTerms[] = [];
  private readonly refundable = new Map<
    string,
    { charge: Charge; parts: UnitParts; draws: Draw[]; budgetCycle: string }
  >();
  readonly capacity: CapacityCalculator = new CapacityCalculator(this);

  constructor(stripeFeatures: readonly string[]) {
    this.charges = new Charges(this.timeline, stripeFeatures);
  }

  apply(operation: Operation): void {
    const { timeline } = this;
    if ("atMs" in operation) timeline.advance(operation.atMs);
    switch (operation.kind) {
      case "time":
        return;
      case "plan":
      case "customer":
        return operation.request.correct ? this.correct(operation) : timeline.apply(operation);
      case "grant":
        return void this.grants.push(operation.request);
      case "revoke":
        return void this.revoked.add(operation.key);
      case "hold":
        return this.hold(operation);
      case "event":
        return this.event(operation.request, operation.atMs, operation.recorded);
      case "settle":
        return this.settle(operation);
      case "refund": {
        const { charge, parts, draws, budgetCycle } = this.refundable.get(operation.entryId)!;
        this.capacity.rollover.protectLater(charge.feature, timeline.cycleNamed(budgetCycle));
        const budget = `${charge.feature} ${budgetCycle}`;
        const regainable = this.capacity.regainableIn(budget);
        regainable.returnRoom(charge, parts.units, parts.includedUnits);
        const others = this.charges.reachOf(charge).filter((each) => each !== charge);
        const passableUnits = others.reduce(
          (sum, { units }) => sum + units,
          this.capacity.givenOfCycle(charge.feature, budgetCycle),
        );
        const dailyUnits = charge.share
          ? this.days.refund(charge.share, this.charges.replacesBillable(charge) ? passableUnits : 0)
          : 0;
        this.charges.passOnIncluded(charge, dailyUnits, operation.atMs);
        for (const [name, units] of draws) this.spent.add(name, -units);
        this.spent.add(`included ${budget}`, -charge.includedUnits);
        const cycleUnits = charge.includedUnits - (charge.keptFreeUnits ?? 0) - dailyUnits;
        const spentUnits = regainable.refund(
          charge.startMs!,
          cycleUnits,
          charge.prepaidUnits,
          charge.stayShares,
        );
        this.capacity.refund(charge, budgetCycle, cycleUnits - spentUnits);
        return this.charges.refund(charge, operation.atMs);
      }
      case "accept":
        return this.charges.accept(operation.meterId);
      case "report":
        return this.charges.offsetAcrossPlans(operation.meterId);
      case "decide":
        return this.charges.decide(operation);
    }
  }

  private hold(hold: Hold): void {
    if (hold.parentJobId !== undefined) return void (this.holds = lend(this.holds, hold));
    const { timeline } = this;
    const { feature, atMs } = hold;
    const line = timeline.lineOf(timeline.current, feature, atMs);
    const bought = timeline.included(feature, line.span, timeline.now(atMs)) ?? 0;
    const { budgetCycle = line.cycle, atMs: startMs = Infinity } =
      this.holds.find(({ jobId }) => jobId === hold.jobId) ?? {};
    this.capacity.hold(feature, budgetCycle, line.terms);
    const budget = `${feature} ${budgetCycle}`;
    const [regainable, costsMoney] = [this.capacity.regainableIn(budget), this.charges.costsMoney(line)];
    const includedUnits = bought + timeline.addOns.unitsOf(feature, line.span);
    if (!costsMoney && includedUnits > 0 && this.heldIn(budget) > 0)
      regainable.open(atMs, timeline.planChangedAtMs);
    this.holds.push({
      ...hold,
      terms: line.terms,
      step: line.step,
      costsMoney,
      stayAtMs: regainable.since(startMs).at(-1)?.atMs,
      budgetCycle: line.cycle,
      limitUnits: this.capacity.of(feature, line.span, line.terms, atMs).limitUnits,
      includedUnits,
      revoked: new Set(this.revoked),
    });
  }

  private correct(operation: Extract<Operation, { kind: "plan" | "customer" }>): void {
    const { timeline, follow } = this.timeline.corrected(operation);
    for (const charge of this.charges.all) {
      const unlinked = unlinkedLineOf(charge);
      Object.assign(charge, follow(charge), { unlinked: { ...unlinked, ...follow(unlinked) } });
    }
    this.timeline = this.charges.timeline = this.capacity.rollover.timeline = timeline;
  }

  private event(request: EventRequest, nowMs: number, recorded: RecordedIds): void {
    const { timeline } = this;
    const { feature, units, metadata } = request;
    // An enforced event counts at the current time. Only an event sent with a service key can be backdated to use
    // expired grants and earlier cap windows.
    const datedMs = request.enforce ? undefined : request.atMs;
    const terms = datedMs === undefined ? timeline.now(nowMs) : timeline.at(datedMs);
    const line = timeline.lineOf(terms, feature, datedMs ?? nowMs);
    const paidAtMs = request.isService ? (datedMs ?? nowMs) : nowMs;
    const caps = cycleCapsOf(request.isService ? terms : timeline.current, feature);
    const nameOf = (cap: CapSetting): string =>
      windowName(feature, cap.key, timeline.cycleAt(paidAtMs), cap.by && metadata.member);
    // An event sent with the customer's own API key can use a day's included units until 30 seconds after that day
    // ends.
    const perDay = terms.plan?.includedPerDay?.[feature];
    const hasLapsed = paidAtMs > (Math.floor((datedMs ?? nowMs) / DAY_MS) + 1) * DAY_MS + 30_000;
    this.pay({
      line,
      terms,
      ...this.capacity.of(feature, line.span, terms, datedMs ?? nowMs, {
        bought: timeline.included(feature, line.span, terms),
        perDay: perDay && (hasLapsed ? 0 : perDay),
        datedMs,
      }),
      units,
      nowMs,
      datedMs,
      budgetCycle: line.cycle,
      heldLimitUnits: 0,
      planWindows: new Map(
        caps.filter(({ counts }) => counts === "plan").map((cap) => [nameOf(cap), cap.units]),
      ),
      maxDrawFrom: (grant) => (isOpen(grant, paidAtMs, this.revoked) ? Infinity : 0),
      lapsed: [],
      countOthers: () => caps.filter(({ counts }) => counts !== "plan").map((cap) => [nameOf(cap), units]),
      recorded,
    });
  }

  private settle({
    jobId,
    partsLeft,
    feature,
    member,
    startedAtMs,
    atMs,
    reportedUnits,
    recorded,
  }: Settlement): void {
    this.holds = returnUnspent(this.holds, jobId, reportedUnits);
    if (partsLeft !== undefined)
      this.holds = this.holds.map((hold) => (hold.jobId === jobId ? { ...hold, parts: partsLeft } : hold));
    const holds = this.holds.filter((hold) => hold.jobId === jobId);
    const first = holds[0]!;
    const units = Math.min(reportedUnits, sumHeldUnits(holds));
    const maxDrawFrom = (grant: GrantRequest): number =>
      isOpen(grant, atMs, this.revoked) ? Infinity : sumHeldUnits(holds, grant.key);
    const payableBy = (grant: GrantRequest): number =>
      Math.min(maxDrawFrom(grant), Math.max(0, grant.units - this.spent.of(`grant ${grant.key}`)));
    const prepaidUnits = this.grantsOf(feature).reduce((sum, grant) => sum + payableBy(grant), 0);
    const holdsEndedGrant = this.grantsOf(feature).some(
      (grant) => !isOpen(grant, atMs, this.revoked) && payableBy(grant) > 0,
    );
    const lapsedUnitsOf = (keys: readonly string[]): number =>
      this.unheldGrantUnits(feature, (grant) =>
        keys.includes(grant.key) && !isOpen(grant, atMs, this.revoked) ? Infinity : 0,
      );
    const { room, ...chosen } = chooseJobPlan(this, {
      holds,
      units,
      prepaidUnits,
      holdsEndedGrant,
      lapsedUnitsOf,
      atMs,
    });
    const { line, terms } = chosen;
    const { budgetCycle } = first;
    this.holds = this.holds.filter((hold) => hold.jobId !== jobId);
    const nameOf = (cap: CapSetting, cycle = budgetCycle): string =>
      windowName(feature, cap.key, cycle, cap.by && member);
    // A cap with `counts: "plan"` counts the usage in the window in which the job held units. If the job held none
    // under that cap, it uses the current window.
    const held = holds
      .filter((hold) => sumHeldUnits([hold], null) > 0)
      .flatMap((hold) => cycleCapsOf(hold.terms, feature));
    const planWindows = new Map(
      cycleCapsOf(terms, feature)
        .filter(({ counts }) => counts === "plan")
        .map((cap) => [
          nameOf(cap, held.some(({ key }) => key === cap.key) ? budgetCycle : line.cycle),
          cap.units,
        ]),
    );
    // Charge the remaining cap windows. Each counts the units that the job held in it, even if the cap has since been
    // removed.
    const countOthers = (paidUnits: number): Draw[] => {
      let leftUnits = paidUnits;
      return holds.flatMap((hold) =>
        hold.parts.flatMap(({ units, grantKey }) => {
          const counted = Math.min(units, leftUnits);
          leftUnits -= counted;
          return cycleCapsOf(hold.terms, feature)
            .filter((cap) => cap.counts !== "plan" || (grantKey === null && !planWindows.has(nameOf(cap))))
            .map((cap): Draw => [nameOf(cap), counted]);
        }),
      );
    };

    const paidUnits = this.pay({
      ...chosen,
      ...room,
      units,
      nowMs: atMs,
      datedMs: first.atMs,
      budgetCycle,
      // Use the highest limit that the job was held under, so that lowering the limit does not make its usage free.
      heldLimitUnits: Math.max(...holds.map((hold) => hold.limitUnits)),
      planWindows,
      maxDrawFrom,
      lapsed: this.grantsOf(feature).filter(
        (grant) => isOpen(grant, startedAtMs, first.revoked) && !isOpen(grant, atMs, this.revoked),
      ),
      countOthers,
      recorded,
    });
    this.spent.add(`overCap ${feature} ${budgetCycle}`, reportedUnits - paidUnits);
  }

  private heldIn(budget: string): number {
    const holds = this.holds.filter((hold) => `${hold.feature} ${hold.budgetCycle}` === budget);
    return sumHeldUnits(holds, null);
  }

  /** Returns the grants' units that usage can draw, and that no job holds. */
  private unheldGrantUnits(feature: string, maxDrawFrom: Usage["maxDrawFrom"]): number {
    return this.grantsOf(feature)
      .map(
        (grant) =>
          Math.min(maxDrawFrom(grant), grant.units - this.spent.of(`grant ${grant.key}`)) -
          sumHeldUnits(this.holds, grant.key),
      )
      .reduce((sum, units) => sum + Math.max(0, units), 0);
  }

  /** While a job from another plan runs, usage without a price takes the rest of its limit before held grants. */
  private unitsBeforeHeldGrants({ line, budgetCycle, units, limitUnits, maxDrawFrom }: Usage): number {
    const { feature, terms } = line;
    const holds = this.holds.filter((hold) => hold.feature === feature);
    const spansChange = holds.some((hold) => {
      const admitted = holds.find(({ jobId }) => jobId === hold.jobId)!;
      return (
        admitted.terms.plan?.key !== terms.plan?.key || (hold !== admitted && followsChange(hold, admitted))
      );
    });
    if (!spansChange || terms.plan === null || this.charges.costsMoney(line)) return 0;
    const budget = `${feature} ${budgetCycle}`;
    const roomUnits = limitUnits - this.spent.of(`used ${budget}`) - this.heldIn(budget);
    return Math.min(units - this.unheldGrantUnits(feature, maxDrawFrom), roomUnits);
  }

  /** Counts the cycle's included units that `usage` has just spent. */
  private countRegainable(
    { line, budgetCycle, limitUnits, listedLimitUnits, rolledUnits, nowMs, claim }: Usage,
    spentUnits: number,
    otherUnits: number,
    prepaidUnits: number,
    isLimitFirst: boolean,
  ): StayShare[] {
    const budget = `${line.feature} ${budgetCycle}`;
    const [heldUnits, regainable] = [this.heldIn(budget), this.capacity.regainableIn(budget)];
    const costsMoney = this.charges.costsMoney(line);
    if (claim) return regainable.settle(claim, spentUnits, prepaidUnits, costsMoney);
    const roomUnits = limitUnits - this.spent.of(`used ${budget}`);
    const openUnits = this.unheldGrantUnits(line.feature, (grant) =>
      isOpen(grant, nowMs, this.revoked) ? Infinity : 0,
    );
    const crowdingUnits = isLimitFirst && openUnits > 0 && roomUnits < heldUnits ? otherUnits : 0;
    const affectsJobs = heldUnits * (spentUnits + crowdingUnits) > 0 || regainable.since(0).length > 0;
    if (costsMoney || rolledUnits > 0 || !affectsJobs)
      return regainable.addWork(Infinity, spentUnits, costsMoney ? prepaidUnits : 0);
    return regainable.addFree(regainable.open(nowMs, this.timeline.planChangedAtMs), {
      spentUnits,
      prepaidUnits,
      heldUnits,
      roomUnits,
      openUnits,
      isLimitFirst,
      planKey: line.terms.plan?.key,
      grantKeys: this.grantsOf(line.feature)
        .filter((grant) => isOpen(grant, nowMs, this.revoked))
        .filter((grant) => this.unheldGrantUnits(line.feature, (each) => (each === grant ? Infinity : 0)) > 0)
        .map(({ key }) => key),
      crowdingUnits: heldUnits && crowdingUnits,
      isOverage: limitUnits < listedLimitUnits,
    });
  }

  /** Pays for usage from included units first, then grants, then the budget. Returns the number of units paid. */
  private pay(usage: Usage): number {
    const { line, terms, included, kept, limitUnits, units, planWindows, budgetCycle, recorded } = usage;
    const { feature } = line;
    const budget = `${feature} ${budgetCycle}`;
    const draws: Draw[] = [];
    const draw = (name: string, drawn: number): void => {
      draws.push([name, drawn]);
      this.spent.add(name, drawn);
    };
    const left = (name: string, size: number): number => Math.max(0, size - this.spent.of(name));
    const roomUnder = (limitUnits: number): number =>
      Math.min(
        left(`used ${budget}`, limitUnits),
        ...[...planWindows].map(([name, size]) => left(name, size)),
      );
    const includedLeft =
      Math.max(0, (included ?? 0) - this.capacity.givenOfCycle(feature, budgetCycle)) +
      usage.dailyLeft +
      (kept ? kept.freeUnits + kept.includedUnits : 0);
    const costsMoney = this.charges.costsMoney(line);
    const isListed =
      (monthlyUnits(terms, feature, terms.own) ?? terms.plan?.includedPerDay?.[feature]) !== undefined;
    // A fee correction can take a plan's listed units away. Any that are still left, such as a job's kept ones, pay first.
    const hasIncluded = (included !== undefined || includedLeft > 0) && isListed;
    const isLimitFree = !hasIncluded && !costsMoney && (limitUnits < Infinity || planWindows.size > 0);
    const mostUnits = units - (usage.claim?.owedUnits ?? 0);
    const firstUnits = Math.max(
      Math.min(mostUnits, roomUnder(limitUnits), isLimitFree ? Infinity : includedLeft),
      Math.min(mostUnits, usage.heldFreeUnits ?? this.unitsBeforeHeldGrants(usage), roomUnder(Infinity)),
    );

    let prepaidUnits = 0;
    for (const grant of this.grantsOf(feature)) {
      const drawn = Math.min(
        units - firstUnits - prepaidUnits,
        left(`grant ${grant.key}`, grant.units),
        usage.maxDrawFrom(grant),
      );
      draw(`grant ${grant.key}`, drawn);
      prepaidUnits += drawn;
    }
    const shortUnits = this.unpaidUnitsOf(
      usage.lapsed,
      units - prepaidUnits - roomUnder(Math.max(limitUnits, usage.heldLimitUnits)),
    );
    const budgetUnits = units - prepaidUnits - shortUnits;
    const includedUnits = Math.min(budgetUnits, includedLeft);
    for (const name of [`used ${budget}`, ...planWindows.keys()]) draw(name, budgetUnits);
    // Do not add the included units to `draws`, the list of amounts that a refund returns exactly. Refunds can move
    // included units between charges, so a refund returns the amount that the charge has by then.
    this.spent.add(`included ${budget}`, includedUnits);
    const freeUnits = Math.min(includedUnits, kept?.freeUnits ?? 0);
    const keptFreeUnits = Math.min(freeUnits, kept ? kept.freeUnits - kept.regainedUnits : 0);
    const keptIncludedUnits = Math.min(includedUnits - freeUnits, kept?.includedUnits ?? 0);
    draw(`kept ${budget}`, keptFreeUnits);
    this.capacity.regainableIn(budget).regainedUnits += freeUnits - keptFreeUnits;
    const { day, dailyLeft } =
      kept?.includedUnits && (kept.daily.day?.units ?? -1) > (usage.day?.units ?? -1) ? kept.daily : usage;
    const dailyUnits = Math.min(includedUnits - freeUnits, dailyLeft);
    // Group usage by plan and Stripe link. When usage is refunded, only priced usage in the same group can take over
    // its daily included units.
    const plan = costsMoney && budgetCycle === line.cycle ? terms.plan?.key : undefined;
    const share = day && {
      feature,
      cycle: budgetCycle,
      day: day.number,
      group: `${budget} ${day.number} ${plan === undefined ? "" : `${plan} ${stripeCustomerOfLine(line)}`}`,
      units: (plan === undefined ? includedUnits : budgetUnits) - freeUnits,
      ownUnits: plan === undefined ? 0 : dailyUnits,
    };
    if (share) this.days.give(share, dailyUnits);
    const cycleUnits = includedUnits - freeUnits - dailyUnits;
    if (recorded !== null && usage.rolledUnits > 0)
      this.capacity.giveWithRollover(feature, budgetCycle, cycleUnits);
    const hasFreeLimit = !hasIncluded && limitUnits < Infinity;
    const stayShares = this.countRegainable(
      usage,
      cycleUnits,
      budgetUnits - cycleUnits,
      prepaidUnits,
      hasFreeLimit,
    );
    draw(`prepaid ${budget}`, prepaidUnits);
    for (const [name, counted] of usage.countOthers(units - shortUnits)) draw(name, counted);

    const parts = { units: budgetUnits - includedUnits, includedUnits, prepaidUnits };
    const charge = this.charges.add(line, parts, recorded?.meterId ?? "", usage.nowMs);
    Object.assign(charge, {
      budgetCycle,
      share,
      keptFreeUnits,
      keptIncludedUnits,
      keptRegainedUnits:
        kept && kept.planKey === terms.plan?.key && kept.planUnits <= (included ?? 0)
          ? 0
          : freeUnits - keptFreeUnits,
      stayShares,
      spansChange: usage.claim !== undefined,
      startMs: usage.datedMs ?? usage.nowMs,
      freeUnits: costsMoney ? 0 : parts.units,
    });
    if (recorded !== null) this.refundable.set(recorded.entryId, { charge, parts, draws, budgetCycle });
    return units - shortUnits;
  }

  /**
   * Returns how many of the `beyondUnits` over the limit go unpaid because a grant ended while the job ran. Each unused
   * unit of those grants can cover one unpaid unit, only once, and not while a running job holds it. Expired grants are
   * used before revoked ones.
   */
  private unpaidUnitsOf(lapsed: readonly GrantRequest[], beyondUnits: number): number {
    const { spent, revoked } = this;
    let shortUnits = 0;
    for (const { key, units } of lapsed.toSorted(
      (one, other) => Number(revoked.has(one.key)) - Number(revoked.has(other.key)),
    )) {
      const lapsedUnits =
        units - spent.of(`grant ${key}`) - spent.of(`short ${key}`) - sumHeldUnits(this.holds, key);
      const takenUnits = Math.max(0, Math.min(lapsedUnits, beyondUnits - shortUnits));
      spent.add(`short ${key}`, takenUnits);
      shortUnits += takenUnits;
    }
    return shortUnits;
  }

  /** Returns a feature's grants in payment order: revoked ones, then by earliest expiry, then oldest first. */
  private grantsOf(feature: string): GrantRequest[] {
    const rankOf = ({ key, expiresAtMs }: GrantRequest): number =>
      this.revoked.has(key) ? 0 : (expiresAtMs ?? Number.MAX_SAFE_INTEGER);
    return this.grants
      .filter((grant) => grant.feature === feature)
      .toSorted((one, other) => rankOf(one) - rankOf(other));
  }
}

function isOpen({ key, expiresAtMs }: GrantRequest, atMs: number, revoked: ReadonlySet<string>): boolean {
  return !revoked.has(key) && atMs < (expiresAtMs ?? Infinity);
}
