import { isDeepStrictEqual } from "node:util";
import { AddOns, hasLowerCount, hasSameCounts } from "./add-ons.ts";
import { type Cycle, Cycles } from "./cycles.ts";
import type {
  AddOnCounts,
  CustomerChange,
  CustomerRequest,
  KeptSettings,
  PlanRequest,
} from "./operations.ts";
import {
  changesPrices,
  applyPlanEdit,
  nextPlanVersion,
  type Plan,
  type Price,
  featurePriceOf,
} from "./plans.ts";
import {
  applyCorrections,
  type Correction,
  computeIncludedUnits,
  monthlyFees,
  type Purchase,
  yearlyFees,
} from "./purchases.ts";
import { type ExpectedStatementLine, stripeCustomerOfLine, type Terms } from "./terms.ts";

type Step =
  | KeptSettings
  | { readonly kind: "time"; readonly atMs: number }
  | { readonly kind: "plan"; readonly atMs: number; readonly request: PlanRequest }
  | CustomerChange;

/** Returns when a customer gets its plan's newest version: at the end of the cycle, or of the yearly term. */
function renewalOf(plan: Plan, cycle: Cycle): number {
  return plan.fee?.per ? cycle.term.endMs : cycle.endMs;
}

interface CycleLog {
  /** The cycle's purchases, each with the version of the terms that it started. */
  readonly purchases: (Purchase & { readonly terms: Terms })[];
  readonly corrections: Correction[];
  /**
   * Each plan that the customer had in this cycle, and each yearly plan of this term, with the edits that would have
   * applied had the customer stayed on it.
   */
  readonly plansIfStayed: Map<string | undefined, Plan | undefined>;
}

/** Every version of one customer's terms. */
export class TermsTimeline {
  private readonly versions: Terms[] = [{ fromMs: -Infinity, plan: null, own: {}, step: -1 }];
  private readonly log: Step[] = [];
  /**
   * For each ended cycle, the timeline as it was before any correction made after the cycle's end. The cycle's amounts
   * are computed from that timeline, so later corrections do not change them.
   */
  private closed = new Map<string, TermsTimeline>();

  private readonly plans = new Map<string, Plan>();
  private readonly logs = new Map<string, CycleLog>();
  /** By feature, the plans that have lost its price since the customer's own limit was set. */
  private lostPrices = new Map<string, string[]>();
  /** The latest time seen in any operation. */
  latestMs: number = 0;
  /** The scheduled change. */
  next: { readonly change: CustomerRequest; readonly atMs: number } | null = null;
  /** When a deferred plan edit takes effect for the customer. */
  private renewsAtMs = Infinity;
  /** The cycle in which the customer joined its plan, unless its seats have changed since. */
  private joinedIn: string | undefined;
  cycles: Cycles = new Cycles(0);
  readonly addOns: AddOns = new AddOns((atMs) =>
    this.versions.length > 1 ? this.cycles.at(atMs) : undefined,
  );

  get current(): Terms {
    return this.versions.at(-1)!;
  }

  /**
   * Returns the current terms as a request at `nowMs` sees them. A request that began before a cycle's end can commit
   * after a request from the next cycle, so this skips terms that start with a cycle after `nowMs`.
   */
  now(nowMs: number): Terms {
    return this.versions.findLast(({ cause, fromMs }) => cause !== "new cycle" || fromMs <= nowMs)!;
  }

  apply(step: Step): void {
    this.log.push(step);
    this.passTime(step.atMs);
    if (step.kind === "plan") this.editPlan(step.atMs, step.request);
    if (step.kind === "customer") this.changeCustomer(step.atMs, step.request);
    if (step.kind === "customer" && step.kept) this.keepSettings(step.atMs, step.kept);
    if (step.kind === "kept") this.keepSettings(step.atMs, step.features);
  }

  /** A move can end the customer's own values, and a correction can bring them back. Neither sets a new one. */
  private keepSettings(atMs: number, features: KeptSettings["features"]): void {
    const requests = this.log.flatMap((step) => (step.kind === "customer" ? step.request : []));
    const change = (["limits", "included"] as const).flatMap((name) => {
      const sent = requests.findLast((each) => each[name] !== undefined)?.[name] ?? {};
      const kept = Object.fromEntries(Object.entries(sent).filter(([key]) => features[name].includes(key)));
      return isDeepStrictEqual(kept, { ...this.current.own[name] }) ? [] : [[name, kept]];
    });
    if (change.length > 0) this.changeCustomer(atMs, Object.fromEntries(change));
  }

  advance(atMs: number): void {
    this.apply({ kind: "time", atMs });
  }

  /**
   * Builds a new timeline by replaying the history with `correction` in place of the mistaken step. `follow` returns
   * the changes that move a statement line to the new timeline.
   */
  corrected(correction: Exclude<Step, { kind: "time" | "kept" }>): {
    timeline: TermsTimeline;
    follow: (line: ExpectedStatementLine) => Partial<ExpectedStatementLine>;
  } {
    const key = correction.kind === "plan" ? correction.request.key : undefined;
    const position = this.log.findLastIndex(
      (step) => step.kind === correction.kind && (step.kind !== "plan" || step.request.key === key),
    );
    const timeline = new TermsTimeline();
    for (const [index, step] of this.log.entries())
      timeline.apply(index === position ? { ...correction, atMs: step.atMs } : step);
    timeline.advance(correction.atMs);
    if (correction.kind === "customer") timeline.lostPrices = this.lostPrices;
    const ended = this.cycles.until(Math.max(correction.atMs, this.current.fromMs)).slice(0, -1);
    timeline.closed = new Map([...ended.map(({ name }) => [name, this] as const), ...this.closed]);
    const mistake = this.log[position]!;
    const wasImmediate = mistake.kind === "plan" && mistake.request.effective === undefined;
    const follow = (line: ExpectedStatementLine): Partial<ExpectedStatementLine> => {
      const { terms, cycle, atMs, step, isCarried } = line;
      const link = stripeCustomerOfLine(line);
      const isCarriedLater =
        isCarried && (mistake.atMs >= line.span.startMs || !featurePriceOf(terms.plan, line.feature));
      const isFixed = isCarriedLater || link !== line.stripeCustomerId || timeline.closed.has(cycle);
      const { listedPlan } = line;
      if (
        listedPlan &&
        key === undefined &&
        !isFixed &&
        timeline.counterpartOf(terms).plan?.key !== listedPlan.key
      )
        return { link, terms: { ...terms, plan: listedPlan } };
      if (isFixed || terms.plan?.key !== key || key === undefined || step <= position) return {};
      // The line has this plan only because of a mistaken plan change, which has since been corrected.
      if (this.counterpartOf(terms).plan?.key !== key) {
        const isImmediate = correction.kind === "plan" && !correction.request.effective;
        // A deferred edit waits for a customer that has had the plan since before it.
        const stay = this.versions.slice(this.versions.findLastIndex((each) => each.step < position));
        const hasWaited =
          !wasImmediate && stay.every((each) => each.step >= terms.step || each.plan?.key === key);
        const isReached = isImmediate
          ? terms.step >= position || atMs >= mistake.atMs
          : terms.step >= position && !hasWaited;
        return isReached ? { link, terms: { ...terms, plan: timeline.plans.get(key)! } } : {};
      }
      const precedesLine = (each: Terms): boolean =>
        each.plan?.key === key && each.step < step && each.fromMs <= Math.max(atMs, terms.fromMs);
      // A job has kept terms from before the mistake.
      if (terms.step < position && this.versions.findLast(precedesLine) !== this.counterpartOf(terms))
        return {};
      const right = timeline.versions.findLast(precedesLine)!;
      // A version of the customer's terms that follows a deferred edit does not have that edit yet.
      const wasUnderMistake = (wasImmediate && terms.step >= position) || listedPlan !== undefined;
      const isDeferred = correction.kind === "plan" && correction.request.effective !== undefined;
      const listed = wasUnderMistake && isDeferred ? timeline.plans.get(key) : undefined;
      return { link, terms: { ...right, own: terms.own }, listedPlan: listed };
    };
    return { timeline, follow };
  }

  /** Applies the scheduled plan changes and deferred edits that are due by `nowMs`. */
  private passTime(nowMs: number): void {
    this.latestMs = Math.max(this.latestMs, nowMs);
    const { next, renewsAtMs } = this;
    if (next !== null && next.atMs <= Math.min(nowMs, renewsAtMs)) {
      this.next = null;
      this.changeCustomer(next.atMs, next.change);
    } else if (renewsAtMs <= nowMs) {
      this.renewsAtMs = Infinity;
      this.add(renewsAtMs, { plan: this.plans.get(this.current.plan!.key)!, cause: "new cycle" });
    } else return;
    this.passTime(nowMs);
  }

  private editPlan(atMs: number, request: PlanRequest): void {
    if (request.isAddOn) return this.addOns.edit(atMs, request);
    const before = this.plans.get(request.key);
    const after = nextPlanVersion(before, request);
    for (const feature of Object.keys(before?.prices ?? {}))
      if (featurePriceOf(before!, feature) && !featurePriceOf(after, feature))
        this.lostPrices.set(feature, [...(this.lostPrices.get(feature) ?? []), request.key]);
    const plansIfStayed = this.versions.length > 1 ? this.openLog(atMs).plansIfStayed : undefined;
    const seats = this.current.own.seats ?? 1;
    const held = plansIfStayed?.get(request.key);
    if (held && before && !request.effective)
      plansIfStayed?.set(request.key, applyPlanEdit(held, { before, after }, seats));
    this.plans.set(request.key, after);
    const { plan } = this.current;
    if (request.correctFee) {
      const own =
        plan?.key === after.key && before
          ? applyPlanEdit(plan, { before, after }, seats)
          : plansIfStayed?.get(after.key);
      this.correct(atMs, after.fee?.per && own ? own : after);
    }
    if (before === undefined || plan?.key !== request.key) return;
    if (request.effective || plan.fee?.per) this.renewsAtMs = renewalOf(plan, this.cycles.at(atMs));
    if (!request.effective)
      this.add(atMs, { plan: applyPlanEdit(plan, { before, after }, seats), cause: { before, after } });
  }

  private changeCustomer(
    atMs: number,
    { nextPlan, restartCycle, correctFee, ...request }: CustomerRequest,
  ): void {
    const before = this.current;
    if (this.versions.length === 1) this.cycles = new Cycles(Date.parse(request.cycleAnchor!));
    const own = { ...before.own, ...request };
    for (const feature of this.lostPrices.keys())
      if (own.limits?.[feature] !== before.own.limits?.[feature]) this.lostPrices.delete(feature);
    const dueMs =
      nextPlan && (["cycle_end", "term_end"].includes(nextPlan.at) ? undefined : Date.parse(nextPlan.at));
    const isDue = typeof dueMs === "number" && dueMs <= atMs;
    const change = { plan: nextPlan?.plan, ...(nextPlan?.seats && { seats: nextPlan.seats }) };
    if (isDue) Object.assign(own, change);
    // Only a plan with a fee keeps add-ons, and a scheduled change stores all of them.
    const keptOn = (key: string | null | undefined, counts: AddOnCounts = {}): AddOnCounts =>
      this.newest(key ?? "")?.fee ? counts : {};
    own.addOns = (isDue ? nextPlan?.addOns : undefined) ?? request.addOns ?? keptOn(own.plan, own.addOns);
    Object.assign(change, { addOns: nextPlan?.addOns ?? keptOn(nextPlan?.plan, own.addOns) });
    const isMove = (own.plan ?? null) !== (before.plan?.key ?? null);
    let plan = isMove ? (this.plans.get(own.plan ?? "") ?? null) : before.plan;
    if (isMove && restartCycle) this.cycles.restart(atMs);
    if (isMove) this.renewsAtMs = Infinity;
    const cycle = this.cycles.at(atMs);
    const { endMs } = nextPlan?.at === "term_end" ? cycle.term : cycle;
    if (nextPlan && !isDue) this.next = { change, atMs: dueMs ?? endMs };
    else if (isMove || nextPlan !== undefined) this.next = null;
    else if (this.next?.change.seats !== undefined) {
      // Scheduled seats survive only a step toward them.
      const { seats: scheduled, ...rest } = this.next.change;
      const [from, to] = [before.own.seats ?? 1, own.seats ?? 1];
      if ((to - from) * (scheduled - to) < 0)
        this.next =
          (rest.plan ?? null) === (own.plan ?? null) && hasSameCounts(rest.addOns, before.own.addOns)
            ? null
            : { ...this.next, change: rest };
    }

    const { plansIfStayed } = this.openLog(atMs);
    if (plan !== null && !plansIfStayed.has(plan.key)) plansIfStayed.set(plan.key, plan);
    const isPlanChange = isMove || (own.seats ?? 1) !== (before.own.seats ?? 1);
    const correctsPlan = correctFee && (isPlanChange || !hasLowerCount(before.own.addOns, own.addOns));
    if (isPlanChange) this.joinedIn = isMove ? cycle.name : undefined;
    if (plan !== null && correctsPlan && this.joinedIn === cycle.name)
      [plan, this.renewsAtMs] = [plansIfStayed.get(plan.key)!, renewalOf(plan, cycle)];
    if (correctsPlan) this.correct(atMs, { plan, seats: own.seats ?? 1 });
    const isChange = isPlanChange || !hasSameCounts(before.own.addOns, own.addOns);
    this.add(atMs, { own, plan }, request.correct || (isChange && !correctsPlan));
    this.addOns.setCounts(atMs, own.addOns, { correctFee, isChange });
  }

  /** Appends a version. It never starts before the previous one, even if the clock was set back. */
  private add(atMs: number, change: Partial<Terms>, endsCorrection?: boolean): void {
    const fromMs = Math.max(atMs, this.current.fromMs);
    const terms = {
      ...this.current,
      cause: undefined,
      ...change,
      datedMs: atMs,
      fromMs,
      step: this.log.length - 1,
    };
    const { purchases } = this.openLog(atMs);
    if (this.versions.length === 1 || atMs === this.cycles.at(fromMs).startMs) purchases.length = 0;
    purchases.push({
      terms,
      plan: terms.plan,
      seats: terms.own.seats ?? 1,
      fromMs,
      isEdit: typeof terms.cause === "object",
      endsCorrection,
    });
    this.versions.push(terms);
  }

  private correct(atMs: number, of: Correction["of"]): void {
    const { purchases, corrections } = this.openLog(atMs);
    corrections.push({ atMs, count: purchases.length, of });
  }

  private openLog(atMs: number): CycleLog {
    const cycle = this.cycles.at(Math.max(atMs, this.current.fromMs));
    const { plan } = this.current;
    const isInTerm = plan?.fee?.per && cycle.startMs > cycle.term.startMs;
    const log = this.logs.get(cycle.name) ?? {
      purchases: this.purchasesOf(cycle),
      corrections: [],
      plansIfStayed: new Map([
        ...this.yearlyPlansBefore(cycle),
        [plan?.key, isInTerm ? plan : this.newest(plan?.key)],
      ]),
    };
    this.logs.set(cycle.name, log);
    return log;
  }

  /** Returns the yearly plans that the customer had in earlier cycles of this cycle's term. */
  private yearlyPlansBefore({ startMs, term }: Cycle): CycleLog["plansIfStayed"] {
    const earlier = this.cycles.until(startMs).filter((each) => each.startMs >= term.startMs);
    const held = earlier.flatMap(({ name }) => [...(this.logs.get(name)?.plansIfStayed ?? [])]);
    return new Map(held.filter(([, plan]) => plan?.fee?.per));
  }

  purchasesOf({ name, startMs }: Cycle): CycleLog["purchases"] {
    const log = this.logs.get(name);
    if (log !== undefined) return applyCorrections(log.purchases, log.corrections);
    const terms = this.at(startMs);
    return [{ terms, plan: terms.plan, seats: terms.own.seats ?? 1, fromMs: startMs }];
  }

  hasLostPrice({ plan }: Terms, feature: string): boolean {
    return plan !== null && (this.lostPrices.get(feature) ?? []).includes(plan.key);
  }

  newest(key: string | undefined): Plan | undefined {
    return this.plans.get(key ?? "");
  }

  lastOf(cycle: Cycle): Terms {
    return this.purchasesOf(cycle).at(-1)!.terms;
  }

  /**
   * Returns a cycle's included units under one version of the terms. A version from a later cycle counts as a plan
   * change at this cycle's end.
   */
  included(
    feature: string,
    cycle: Cycle,
    terms: Terms = this.lastOf(cycle),
    own: CustomerRequest = terms.own,
  ): number | undefined {
    const all = this.purchasesOf(cycle);
    const count = all.findIndex((each) => each.terms === terms) + 1;
    const moved = { plan: terms.plan, seats: all.at(-1)!.seats, fromMs: Infinity };
    return computeIncludedUnits(
      count > 0 ? all.slice(0, count) : [...all, moved],
      feature,
      cycle,
      own.included?.[feature],
    );
  }

  /** Returns a cycle's first fee and each increase, in unrounded cents. */
  feesOf(cycle: Cycle): number[] {
    const timeline = this.closed.get(cycle.name) ?? this;
    const purchases = timeline.purchasesOf(cycle);
    const { plan, own } = timeline.at(cycle.startMs);
    const isPaid = cycle.startMs > cycle.term.startMs && timeline.at(cycle.startMs - 1).plan?.fee?.per;
    const paid = isPaid ? { plan, seats: own.seats ?? 1 } : null;
    return [...monthlyFees(purchases, cycle), ...yearlyFees(purchases, cycle, paid)];
  }

  addOnFeesOf(key: string, cycle: Cycle): number[] {
    return (this.closed.get(cycle.name) ?? this).addOns.feesOf(key, cycle);
  }

  at(atMs: number): Terms {
    return this.versions.findLast(({ fromMs }) => fromMs <= atMs)!;
  }

  /** Returns these terms and all later versions. `terms` may come from the timeline before a correction. */
  since(terms: Terms): Terms[] {
    return [terms, ...this.versions.slice(this.versions.indexOf(this.counterpartOf(terms)) + 1)];
  }

  /** Returns this timeline's version of `terms`, which may come from the timeline before a correction. */
  counterpartOf(terms: Terms): Terms {
    if (this.versions.includes(terms)) return terms;
    return this.versions.findLast(({ step, fromMs }) => step <= terms.step && fromMs <= terms.fromMs)!;
  }

  cycleAt(atMs: number): string {
    return this.cycles.at(atMs).name;
  }

  cycleNamed(name: string): Cycle {
    return this.cycles.until(this.latestMs).find((cycle) => cycle.name === name)!;
  }

  lineOf(terms: Terms, feature: string, atMs: number): ExpectedStatementLine {
    return {
      feature,
      cycle: this.cycleAt(atMs),
      span: this.cycles.at(atMs),
      terms,
      atMs,
      step: this.log.length,
      stripeCustomerId: terms.own.stripeCustomerId ?? null,
    };
  }

  /**
   * Returns a statement line's price, or null if it has none. Edits to the plan apply if they were made while the
   * customer was on the plan, and before the line's cycle or Stripe link ended. Usage without a price counts as free if
   * there is no plan, or if the plan has no prices at all.
   */
  priceOf(line: ExpectedStatementLine): { price: Price | null; isFree: boolean } {
    const { terms, feature, cycle } = line;
    const link = stripeCustomerOfLine(line);
    // Later edits do not reprice carried-over usage, or usage that was left out of a Stripe link because its price was
    // "0".
    const versions =
      line.isCarried || link !== line.stripeCustomerId ? [] : (this.closed.get(cycle) ?? this).since(terms);
    let price = featurePriceOf(terms.plan, feature);
    let hasPrices = terms.plan?.hasPrices ?? false;
    const mayStayFree = !price && !terms.plan?.freeSoFar.includes(feature);
    const unlinked = versions.find(
      ({ own }, index) =>
        link !== null && versions[index - 1]?.own.stripeCustomerId === link && own.stripeCustomerId !== link,
    );
    for (const version of versions.slice(1)) {
      const { fromMs, cause } = version;
      if (version === unlinked || fromMs > (unlinked?.datedMs ?? Infinity) || this.cycleAt(fromMs) > cycle)
        break;
      if (typeof cause !== "object" || cause.after.key !== terms.plan?.key || !changesPrices(cause)) continue;
      // An edit reprices only the cycle in which it is made, even if a job brings earlier terms into a later one.
      if (this.cycleAt(fromMs) < cycle) continue;
      // Skip an edit that precedes late usage in an ended cycle. The usage's terms already reflect that edit and any
      // correction of it.
      const isLate = line.step > (this.closed.get(cycle)?.log.length ?? Infinity);
      if (isLate && version.step < line.step && fromMs <= line.atMs) continue;
      ({ hasPrices } = cause.after);
      const newPrice = featurePriceOf(cause.after, feature);
      if (newPrice === undefined || newPrice === featurePriceOf(cause.before, feature)) continue;
      if (mayStayFree && cause.after.freeSoFar.includes(feature)) return { price: 0, isFree: true };
      price = newPrice;
    }
    return { price: price ?? null, isFree: price === undefined ? !hasPrices : price === 0 };
  }
}
