/** One customer's bill, replayed from its operations by the rules in the docs. It uses none of the product's code. */
import { DAY_MS } from "../../../../lib/shared/durations.ts";
import { SumsByKey } from "../sums.ts";
import { type Charge, Charges, unlinkedLineOf } from "./charges.ts";
import { checkDefaultTime } from "./default-time.ts";
import { DailyUnits } from "./days.ts";
import { type HoldWithTerms, lend, returnUnspent } from "./holds.ts";
import { termsOfJob } from "./job-terms.ts";
import { checkInvitation } from "./members.ts";
import type {
  CapSetting,
  EventRequest,
  GrantRequest,
  Hold,
  Operation,
  PlanEdit,
  RecordedIds,
  RecordedSplit,
  Settlement,
} from "./operations.ts";
import { sumHeldUnits, type Capacity, CapacityCalculator, windowName } from "./capacity.ts";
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
  readonly split?: RecordedSplit;
  /** The cycle whose limit and included units apply. */
  readonly budgetCycle: string;
  /** The highest limit under which a job held its units. */
  readonly heldLimitUnits: number;
  /**
   * The size of each window of a cap with `counts: "plan"`, by window name. These caps do not count units paid by
   * grants.
   */
  readonly planWindows: ReadonlyMap<string, number>;
  /**
   * For a job that holds only grants and outlasts its cycle: the free units of the window in which it started, by the
   * name of the window in `planWindows` that has followed it.
   */
  readonly startWindows?: ReadonlyMap<string, Draw>;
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
  readonly planEdits: PlanEdit[] = [];
  /** The units spent from each balance, by names such as `used tokens 2026-10` and `grant top-up`. */
  readonly spent: SumsByKey = new SumsByKey();
  readonly days: DailyUnits = new DailyUnits();
  private readonly revoked = new Set<string>();
  /** The holds of running jobs. */
  holds: HoldWithTerms[] = [];
  private readonly refundable = new Map<string, { charge: Charge; draws: Draw[]; budgetCycle: string }>();
  readonly capacity: CapacityCalculator = new CapacityCalculator(this);

  constructor(stripeFeatures: readonly string[]) {
    this.charges = new Charges(this.timeline, stripeFeatures);
  }

  apply(operation: Operation): void {
    const { timeline } = this;
    if ("atMs" in operation) timeline.advance(operation.atMs);
    if (operation.kind === "plan") this.planEdits.push(operation);
    switch (operation.kind) {
      case "time":
        return;
      case "invitation":
        return checkInvitation(timeline, operation);
      case "kept":
        return timeline.apply(operation);
      case "plan":
      case "customer":
        if (operation.kind === "plan") checkDefaultTime(timeline, operation.request);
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
        const { charge, draws, budgetCycle } = this.refundable.get(operation.entryId)!;
        this.capacity.rollover.protectLater(charge.feature, timeline.cycleNamed(budgetCycle));
        const budget = `${charge.feature} ${budgetCycle}`;
        const others = this.charges.reachOf(charge).filter((each) => each !== charge);
        const passableUnits = others.reduce(
          (sum, { units }) => sum + units,
          this.capacity.givenOfCycle(charge.feature, budgetCycle),
        );
        const dailyUnits = charge.share
          ? this.days.refund(
              charge.share,
              this.charges.replacesBillable(charge) ? passableUnits : 0,
              this.charges.sharesApartFrom(charge),
            )
          : 0;
        this.charges.passOnIncluded(charge, dailyUnits, operation.atMs);
        for (const [name, units] of draws) this.spent.add(name, -units);
        this.spent.add(`included ${budget}`, -charge.includedUnits);
        const cycleUnits = charge.includedUnits - (charge.keptFreeUnits ?? 0) - dailyUnits;
        this.capacity.refund(charge, budgetCycle, cycleUnits);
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
    const { budgetCycle = line.cycle } = this.holds.find(({ jobId }) => jobId === hold.jobId) ?? {};
    this.capacity.hold(feature, budgetCycle, line.terms);
    const costsMoney = this.charges.costsMoney(line);
    const { limitUnits, included, includedUnits, rolledUnits } = this.capacity.of(
      feature,
      line.span,
      line.terms,
      atMs,
    );
    const includedLeft = Math.max(0, includedUnits - this.spent.of(`included ${feature} ${budgetCycle}`));
    const grantUnits = sumHeldUnits([hold]) - sumHeldUnits([hold], null);
    this.holds.push({
      ...hold,
      terms: line.terms,
      costsMoney,
      budgetCycle: line.cycle,
      limitUnits,
      included,
      rolledUnits,
      freeUnits: Math.min(sumHeldUnits([hold]), costsMoney ? includedLeft + grantUnits : Infinity),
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

  private settle(job: Settlement): void {
    const { jobId, partsLeft, feature, member, startedAtMs, atMs, reportedUnits, recorded } = job;
    this.holds = returnUnspent(this.holds, jobId, reportedUnits);
    if (partsLeft !== undefined)
      this.holds = this.holds.map((hold) => (hold.jobId === jobId ? { ...hold, parts: partsLeft } : hold));
    const holds = this.holds.filter((hold) => hold.jobId === jobId);
    const first = holds[0]!;
    const units = Math.min(reportedUnits, sumHeldUnits(holds));
    const maxDrawFrom = (grant: GrantRequest): number =>
      isOpen(grant, atMs, this.revoked) ? Infinity : sumHeldUnits(holds, grant.key);
    const chosen = termsOfJob(this, holds, job);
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
    const planCaps = cycleCapsOf(terms, feature).filter(({ counts }) => counts === "plan");
    const planWindows = new Map(
      planCaps.map((cap) => [
        nameOf(cap, held.some(({ key }) => key === cap.key) ? budgetCycle : line.cycle),
        cap.units,
      ]),
    );
    const isLateOnGrants = sumHeldUnits(holds, null) === 0 && budgetCycle !== line.cycle;
    const startWindows = new Map(
      (isLateOnGrants ? planCaps : []).map((cap): [string, Draw] => [
        nameOf(cap, line.cycle),
        [nameOf(cap), this.freeUnitsIn(nameOf(cap), cap.units)],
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
      units,
      nowMs: atMs,
      budgetCycle,
      // Use the highest limit that the job was held under, so that lowering the limit does not make its usage free.
      heldLimitUnits: Math.max(...holds.map((hold) => hold.limitUnits)),
      planWindows,
      startWindows,
      maxDrawFrom,
      lapsed: this.grantsOf(feature).filter(
        (grant) => isOpen(grant, startedAtMs, first.revoked) && !isOpen(grant, atMs, this.revoked),
      ),
      countOthers,
      recorded,
    });
    this.spent.add(`overCap ${feature} ${budgetCycle}`, reportedUnits - paidUnits);
  }

  /** Returns the units of a window of a cap with `counts: "plan"` that are neither used nor held. */
  private freeUnitsIn(window: string, size: number): number {
    const holds = this.holds.filter(({ terms, feature, budgetCycle, member }) =>
      cycleCapsOf(terms, feature).some(
        (cap) => windowName(feature, cap.key, budgetCycle, cap.by && member) === window,
      ),
    );
    return Math.max(0, size - this.spent.of(window) - sumHeldUnits(holds, null));
  }

  /** Pays for usage from included units first, then grants, then the budget. Returns the number of units paid. */
  private pay(usage: Usage): number {
    const { line, terms, included, split, limitUnits, units, planWindows, budgetCycle, recorded } = usage;
    const { feature } = line;
    const budget = `${feature} ${budgetCycle}`;
    const draws: Draw[] = [];
    const draw = (name: string, drawn: number): void => {
      draws.push([name, drawn]);
      this.spent.add(name, drawn);
    };
    const left = (name: string, size: number): number => Math.max(0, size - this.spent.of(name));
    const grantUnits = this.grantsOf(feature).reduce(
      (sum, grant) => sum + Math.min(usage.maxDrawFrom(grant), left(`grant ${grant.key}`, grant.units)),
      0,
    );
    // A window that began after the job started takes only what neither the job's own window nor a grant can pay.
    const windowRooms = [...planWindows].map(([name, size]) => {
      const [, startUnits] = usage.startWindows?.get(name) ?? [];
      if (startUnits === undefined) return left(name, size);
      return startUnits + Math.min(left(name, size), Math.max(0, units - grantUnits - startUnits));
    });
    const roomUnder = (limitUnits: number): number =>
      Math.min(left(`used ${budget}`, limitUnits), ...windowRooms);
    const includedLeft =
      Math.max(0, (included ?? 0) - this.capacity.givenOfCycle(feature, budgetCycle)) + usage.dailyLeft;
    const costsMoney = this.charges.costsMoney(line);
    const isListed =
      (monthlyUnits(terms, feature, terms.own) ?? terms.plan?.includedPerDay?.[feature]) !== undefined;
    // A fee correction can take a plan's listed units away. Any that are still left pay first.
    const hasIncluded = (included !== undefined || includedLeft > 0) && isListed;
    const isLimitFree = !hasIncluded && !costsMoney && (limitUnits < Infinity || planWindows.size > 0);
    const freeUnits = Math.min(roomUnder(limitUnits), isLimitFree ? Infinity : includedLeft);
    // A hold in a grant that has ended pays before the free units that other jobs hold.
    const endedUnits = this.grantsOf(feature)
      .filter((grant) => usage.maxDrawFrom(grant) < Infinity)
      .reduce(
        (sum, grant) => sum + Math.min(usage.maxDrawFrom(grant), left(`grant ${grant.key}`, grant.units)),
        0,
      );
    const others = this.holds.filter((hold) => hold.feature === feature && hold.budgetCycle === budgetCycle);
    const firstUnits = Math.min(
      units,
      freeUnits,
      Math.max(0, units - endedUnits, freeUnits - sumHeldUnits(others, null)),
    );

    let prepaidUnits = 0;
    for (const grant of this.grantsOf(feature)) {
      const drawn = Math.min(
        (split?.prepaidUnits ?? units - firstUnits) - prepaidUnits,
        left(`grant ${grant.key}`, grant.units),
        usage.maxDrawFrom(grant),
      );
      draw(`grant ${grant.key}`, drawn);
      prepaidUnits += drawn;
    }
    const roomUnits = split
      ? split.units + split.includedUnits
      : roomUnder(Math.max(limitUnits, usage.heldLimitUnits));
    const shortUnits = this.unpaidUnitsOf(usage.lapsed, units - prepaidUnits - roomUnits);
    const budgetUnits = units - prepaidUnits - shortUnits;
    const includedUnits = Math.min(budgetUnits, split?.includedUnits ?? includedLeft);
    draw(`used ${budget}`, budgetUnits);
    for (const name of planWindows.keys()) {
      const [startName, startUnits] = usage.startWindows?.get(name) ?? [name, 0];
      draw(startName, Math.min(budgetUnits, startUnits));
      draw(name, Math.max(0, budgetUnits - startUnits));
    }
    // Do not add the included units to `draws`, the list of amounts that a refund returns exactly. Refunds can move
    // included units between charges, so a refund returns the amount that the charge has by then.
    this.spent.add(`included ${budget}`, includedUnits);
    const { keptFreeUnits = 0, keptIncludedUnits = 0 } = split ?? {};
    draw(`kept ${budget}`, keptFreeUnits);
    const day = split ? split.day && split.day.dayMs / DAY_MS : usage.day?.number;
    const dailyUnits = split ? (split.day?.dailyUnits ?? 0) : Math.min(includedUnits, usage.dailyLeft);
    // Group usage by plan and Stripe link. When usage is refunded, only priced usage in the same group can take over
    // its daily included units.
    const plan = costsMoney && budgetCycle === line.cycle ? terms.plan?.key : undefined;
    const share =
      day === undefined
        ? undefined
        : {
            feature,
            cycle: budgetCycle,
            day,
            group: `${budget} ${day} ${plan === undefined ? "" : `${plan} ${stripeCustomerOfLine(line)}`}`,
            units: (plan === undefined ? includedUnits : budgetUnits) - keptFreeUnits,
            isPriced: plan !== undefined,
            ownUnits: plan === undefined ? 0 : dailyUnits,
          };
    if (share) this.days.give(share, dailyUnits);
    const cycleUnits = includedUnits - keptFreeUnits - dailyUnits;
    if (recorded !== null && usage.rolledUnits > 0)
      this.capacity.giveWithRollover(feature, budgetCycle, cycleUnits);
    draw(`prepaid ${budget}`, prepaidUnits);
    for (const [name, counted] of usage.countOthers(units - shortUnits)) draw(name, counted);

    const parts = { units: budgetUnits - includedUnits, includedUnits, prepaidUnits };
    const charge = this.charges.add(line, parts, recorded?.meterId ?? "", usage.nowMs);
    Object.assign(charge, {
      budgetCycle,
      share,
      keptFreeUnits,
      keptIncludedUnits,
      freeUnits: costsMoney ? 0 : parts.units,
    });
    if (recorded !== null) this.refundable.set(recorded.entryId, { charge, draws, budgetCycle });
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
