import assert from "node:assert/strict";
import type { ReviewView } from "../../../../app/ops/reviews/labels.ts";
import { MINUTE_MS, SECOND_MS } from "../../../../lib/shared/durations.ts";
import type { StoredRow } from "../../../helpers/backend.ts";
import type { MeterRow, ReconcileRunResult } from "../../../helpers/ledger.ts";
import { RandomValues, seededRandom } from "../../../helpers/random-values.ts";
import { readDecisions, readOverview, readPanel } from "./screens.ts";
import type { World } from "./worlds.ts";

/* Plays a history, and compares the screens with the emulator's meters. It knows no rule of a meter's status. */

const STEPS = [
  "use",
  "use",
  "report",
  "fault",
  "fault",
  "run",
  "run",
  "end faults",
  "wait",
  "change plan",
  "decide",
] as const;
const STEP_COUNT = 12;
/** One round finds a difference, one confirms it, one checks the decision, and one is spare. */
const CALM_ROUNDS_MAX = 4;

/** The difference that the operator saw in a review and left in place. Null if the review is about no total. */
function differenceLeftBy(
  { late, summary, difference }: ReviewView,
  decision: string,
  billedUnits = 0,
): number | null {
  if (late !== null) return decision === "accept" ? billedUnits - late.ledgerUnits : 0;
  const shown = /the meter shows (\d+) the ledger (\d+)/.exec(summary.replaceAll(",", ""));
  return shown === null ? difference && -difference.units : Number(shown[1]) - Number(shown[2]);
}

export class History {
  readonly log: string[] = [];
  private readonly world: World;
  private readonly random: RandomValues;
  /** The agreements whose meter a finished run left wrong, or could not read. */
  private readonly wrong = new Set<string>();
  private unread = new Set<string>();
  /** How many runs had succeeded by then. Holdfast also starts runs itself. */
  private goodRuns = 0;
  /** Each agreement with a difference that a resolved review showed. */
  private readonly accepted = new Set<string>();

  constructor(world: World, seed: number) {
    this.world = world;
    this.random = new RandomValues(seededRandom(seed));
  }

  async play(): Promise<void> {
    await this.step("use");
    await this.step("fault");
    for (let count = 0; count < STEP_COUNT; count += 1) await this.step(this.random.pick(STEPS));
    await this.step("end faults");
    for (let round = 1; ; round += 1) {
      this.log.push("calm");
      await this.world.pass(this.world.calmMs);
      await this.world.operator.action("drift:check", {});
      await this.run({});
      await this.step("decide");
      const red = [await readPanel(this.world), await readOverview(this.world)].filter(
        ({ isGreen }) => !isGreen,
      );
      if (red.length === 0) return;
      assert.ok(round < CALM_ROUNDS_MAX, `stays red: ${red.map(({ text }) => text).join(" / ")}`);
    }
  }

  private async step(step: (typeof STEPS)[number]): Promise<void> {
    const { world, random } = this;
    const draw = <Value>(values: readonly Value[]): Value => {
      const value = random.pick(values);
      this.log.push(`${this.log.pop()} ${JSON.stringify(value)}`);
      return value;
    };
    this.log.push(step);
    await world.pass(SECOND_MS);
    if (step === "use") await world.use(draw([1, 5, 500, 1_000]));
    if (step === "report" || (step === "use" && draw([true, false])))
      await world.operator.action("ops:report", {});
    if (step === "end faults") await world.endFaults();
    if (step === "wait") await world.pass(draw([1, 2, 20]) * MINUTE_MS);
    if (step === "change plan") await world.changePlan();
    if (step === "run") await this.run(draw([true, false]) ? {} : { accountId: world.accountId });
    if (step === "decide") await this.decide();
    if (step === "fault") {
      const group = random.pick(["write", "write", "read", "add", "other"]);
      const name = draw(Object.keys(world.faults).filter((each) => each.startsWith(group)));
      await world.faults[name]!(draw([true, true, false]));
    }
    await this.check();
  }

  private async run(scope: { accountId?: string }): Promise<void> {
    await this.world.awaitSummaries();
    const { meters } = await this.world.operator.action<ReconcileRunResult>("ops:reconcile", scope);
    this.unread = new Set(
      meters.flatMap(({ agreementId, meterUnits }) => (meterUnits === null ? agreementId! : [])),
    );
    this.goodRuns = await this.countGoodRuns();
    for (const [agreementId, units] of await this.differences())
      if (units === 0) this.wrong.delete(agreementId);
      else if (!this.accepted.has(`${agreementId} ${units}`)) this.wrong.add(agreementId);
  }

  private async countGoodRuns(): Promise<number> {
    const runs = await this.world.backend.readAll<StoredRow & { name: string; status: string }>("runHistory");
    return runs.filter(({ name, status }) => name === "reconciler" && status === "good").length;
  }

  /** Resolves every open review with a decision that its dialog offers, which must then succeed. */
  private async decide(): Promise<void> {
    const { operator, backend } = this.world;
    const { reviews } = await operator.query<{ reviews: ReviewView[] }>("dashboard/reviews:list", {
      status: "open",
      cursor: null,
    });
    for (const review of reviews) {
      const { id: reviewId, kind, late, subject, difference } = review;
      // One decision can withdraw another review of its meter.
      const rows = await backend.readAll<StoredRow & { status: string }>("reviews");
      if (rows.some(({ _id, status }) => _id === reviewId && status !== "open")) continue;
      const agreementId =
        (await backend.readAll<MeterRow>("meters")).find(({ _id }) => _id === subject)?.agreementId ?? "";
      const heldUnits = (await this.world.heldUnits())(agreementId);
      const offered = late === null ? [] : await readDecisions(this.world, review);
      const decision = offered.length === 0 ? "accept" : this.random.pick(offered);
      const billedUnits = late?.maybeSentUnits === heldUnits ? heldUnits : late?.sentUnits;
      // The operator copies a paused meter's total from Stripe.
      const total = { billedUnits: kind === "stripe_paused" ? heldUnits : billedUnits };
      this.log.push(`${decision} ${kind}`);
      const outcome = await operator.mutation<{ kind: string }>("reviews:decide", {
        reviewId,
        decision,
        note: "Seen",
        ...total,
      });
      if (kind === "stripe_mismatch" && difference === null) continue;
      assert.equal(outcome.kind, "decided", `an offered decision is refused: ${JSON.stringify(outcome)}`);
      const units =
        kind === "stripe_paused"
          ? (await this.differences()).get(agreementId)!
          : differenceLeftBy(review, decision, billedUnits);
      if (units === null) continue;
      this.accepted.add(`${agreementId} ${units}`);
      this.wrong.delete(agreementId);
    }
  }

  /** The emulator's total minus the sum of the ledger's entries, by agreement. */
  private async differences(): Promise<Map<string, number>> {
    const { backend } = this.world;
    const heldUnits = await this.world.heldUnits();
    const entries = await backend.readAll<StoredRow & { meterId: string; units: number }>("entries");
    const differences = new Map<string, number>();
    for (const { _id, agreementId } of await backend.readAll<MeterRow>("meters")) {
      const ledgerUnits = entries.reduce((sum, { meterId, units }) => sum + (meterId === _id ? units : 0), 0);
      if (agreementId !== null) differences.set(agreementId, heldUnits(agreementId) - ledgerUnits);
    }
    return differences;
  }

  private async check(): Promise<void> {
    const differences = await this.differences();
    for (const [agreementId, units] of differences) if (units === 0) this.wrong.delete(agreementId);
    if ((await this.countGoodRuns()) > this.goodRuns) this.unread.clear();
    const panel = await readPanel(this.world);
    if (this.wrong.size + this.unread.size > 0)
      for (const { isGreen, text } of [panel, await readOverview(this.world)])
        assert.ok(
          !isGreen,
          `green, although a meter is ${this.wrong.size > 0 ? "wrong" : "unread"}: ${text}`,
        );
    for (const { agreementId, units } of panel.rows)
      assert.ok(
        units === null || units === differences.get(agreementId),
        `a difference of ${differences.get(agreementId)} is stated as ${units}`,
      );
    for (const [word, sign] of [
      ["under", -1],
      ["over", 1],
    ] as const) {
      const stated = new RegExp(`\\$([\\d.]+) ${word}-billed`).exec(panel.text)?.[1] ?? 0;
      const sum = panel.rows.reduce(
        (total, { units, money }) => total + (Math.sign(units ?? 0) === sign ? money : 0),
        0,
      );
      // Each row is rounded to a cent.
      assert.ok(Math.abs(Number(stated) - sum) < 0.011, `the rows add up to ${sum}: ${panel.text}`);
    }
  }
}
