import type { Agreement } from "../../providers/kinde/agreements.ts";
import { hasTrialLength, monthlyAnchorOf } from "../../rules/metering/provider-period.ts";
import { CYCLE_MISMATCH_MS_MAX } from "../../rules/metering/report-state.ts";
import { DAY_MS } from "../../shared/durations.ts";
import { ok, skipped } from "../report.ts";
import { checkAssumption, type SandboxFinding, waitFor } from "../sandbox-run.ts";
import {
  type KindeRun,
  KindeSandboxError,
  readActiveAgreements,
  readTotal,
  runKindeCheck,
  type Subject,
  succeeded,
} from "./run.ts";

/** Holdfast handles a trial without a period only if it is about a month at most. */
const NO_PERIOD_MS_MAX = 31 * DAY_MS;

const timeText = (ms: number): string => new Date(ms).toISOString().replace(".000", "");

export function checkPeriod(run: KindeRun, { agreement, subscribedAtMs }: Subject): Promise<boolean> {
  const advice = "charge monthly, and compare each invoice with Holdfast's statement";
  return runKindeCheck(run, "period", advice, () => evaluatePeriod(agreement, subscribedAtMs, run.nowMs()));
}

function evaluatePeriod(agreement: Agreement, subscribedAtMs: number | null, nowMs: number): SandboxFinding {
  const { periodStartMs: startMs, periodEndMs: endMs } = agreement;
  if (startMs === null && endMs === null && nowMs - (subscribedAtMs ?? 0) <= NO_PERIOD_MS_MAX)
    return skipped(
      "Kinde gives no period, which Holdfast handles only during a trial",
      "run the command again for a customer that is not in a trial; if it has no period either, compare each invoice with Holdfast's statement",
    );
  if (startMs === null || endMs === null)
    return checkAssumption(
      false,
      `Kinde gives no exact time for the period's ${startMs === null ? "start" : "end"}`,
    );
  const period = `Kinde's period runs from ${timeText(startMs)} to ${timeText(endMs)}`;
  if (startMs > nowMs + CYCLE_MISMATCH_MS_MAX || endMs <= nowMs)
    return checkAssumption(false, `${period}, which excludes the current time`);
  if (monthlyAnchorOf({ startMs, endMs }) !== undefined) return ok(`${period}, which is a month`);
  // Only a subscription's first period can be a trial. Kinde may give only the date of the subscription.
  const isFirst = startMs < (subscribedAtMs ?? startMs) + DAY_MS;
  return isFirst && hasTrialLength({ startMs, endMs })
    ? ok(`${period}, which counts as a trial (if the plan has none, charge monthly)`)
    : checkAssumption(false, `${period}, which is neither a month nor a trial`);
}

/** Changes the plan, and checks the period and the meter of the new agreement. */
export async function checkPlanChange(run: KindeRun, subject: Subject, planKey: string): Promise<void> {
  const { customerId, agreement: before, featureKey } = subject;
  const advice = "compare the invoices of each customer that changes plans with Holdfast's statements";
  let active: Agreement[] = [];
  const hasChanged = (): boolean =>
    active.length === 1 && active[0]!.planKey === planKey && active[0]!.id !== before.id;
  await runKindeCheck(run, "plan change", advice, async () => {
    const changedAtMs = run.nowMs();
    const changed = await run.kinde.changePlan({ customerId, planKey });
    if (changed.kind === "failed" && changed.code === "rejected")
      throw new KindeSandboxError(`${changed.message}; check that ${planKey} is the key of a published plan`);
    succeeded(changed, "create:billing_agreements");
    await waitFor(run, async () => {
      active = await readActiveAgreements(run, customerId);
      return hasChanged();
    });
    if (hasChanged()) return evaluateChange(before, active[0]!, changedAtMs, run.nowMs());
    const plans = active.map((each) => each.planKey).join(", ") || "none";
    return checkAssumption(
      false,
      `Kinde did not replace the agreement with a new one (active plans: ${plans})`,
    );
  });
  await runKindeCheck(run, "meter of the new plan", advice, async () => {
    if (!hasChanged()) return skipped("the plan did not change");
    const { entitlements } = succeeded(
      await run.kinde.readEntitlements({ customerId }),
      "read:billing_entitlements",
    );
    if (!entitlements.some((each) => each.featureKey === featureKey))
      return skipped(`${planKey} has no ${featureKey}`);
    const totalUnits = await readTotal(run, active[0]!.id, featureKey);
    return checkAssumption(totalUnits === 0, `Kinde started the new agreement's meter at ${totalUnits}`);
  });
}

function evaluateChange(
  before: Agreement,
  after: Agreement,
  changedAtMs: number,
  nowMs: number,
): SandboxFinding {
  if (after.periodEndMs !== null && after.periodEndMs === before.periodEndMs)
    return ok(`Kinde kept the period, which ends at ${timeText(after.periodEndMs)}`);
  const finding = evaluatePeriod(after, changedAtMs, nowMs);
  if (finding.kind !== "ok") return finding;
  return after.periodStartMs! > changedAtMs - CYCLE_MISMATCH_MS_MAX
    ? ok(`Kinde restarted the period, so the customer gets a new allowance. ${finding.detail}`)
    : checkAssumption(
        false,
        `Kinde neither kept the period nor restarted it at the change. ${finding.detail}`,
      );
}
