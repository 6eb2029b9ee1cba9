import { closingTotalOfCycle } from "../../providers/kinde/cycle-total.ts";
import type { Failure } from "../../providers/kinde/failure.ts";
import { isUnpriced } from "../../providers/kinde/provider.ts";
import { BOUNDARY_GUARD_MS } from "../../rules/metering/report-state.ts";
import { DAY_MS, SECOND_MS } from "../../shared/durations.ts";
import { failed, ok, skipped } from "../report.ts";
import { checkAssumption, type SandboxFinding, waitFor } from "../sandbox-run.ts";
import {
  type KindeRun,
  KindeSandboxError,
  readTotal,
  runKindeCheck,
  type Subject,
  succeeded,
} from "./run.ts";

/** The totals are small, so that they cost almost nothing if Kinde invoices them. */
export const FIRST_UNITS = 3;
export const LOWER_UNITS = 2;

type MeterRun = KindeRun & Subject;

const NO_USAGE = "do not bill usage through this tenant";
const NO_REFUNDS = "make refunds in Kinde or Stripe, because a refund in Holdfast may not reach the invoice";

const CHECKS: readonly (readonly [string, string, (run: MeterRun) => Promise<SandboxFinding>])[] = [
  ["write", NO_USAGE, (run) => checkWrite(run, FIRST_UNITS)],
  ["repeated write", NO_USAGE, (run) => checkWrite(run, FIRST_UNITS)],
  ["lower total", NO_REFUNDS, (run) => checkWrite(run, LOWER_UNITS)],
  ["read-back", "compare each closed cycle with its invoice yourself", checkRecords],
  ["total of 0", NO_REFUNDS, checkZero],
];

/** Runs the checks until one fails, and then restores the meter. Returns whether all of that passed. */
export async function checkMeter(run: MeterRun): Promise<boolean> {
  let isSound = true;
  for (const [name, advice, check] of CHECKS) {
    if (isSound) isSound = await runKindeCheck(run, name, advice, () => check(run));
    else run.onStep({ name, ...skipped("an earlier check failed") });
  }
  return (await restoreTotal(run)) && isSound;
}

/** Sends a total, and returns Kinde's failure or null. As for the reporter, an unpriced feature's error is none. */
async function write(run: MeterRun, totalUnits: number): Promise<Failure | null> {
  const { agreement, featureKey } = run;
  // A total that arrived in the next period would be billed again.
  const startBeforeMs = (agreement.periodEndMs ?? Infinity) - BOUNDARY_GUARD_MS;
  const result = await run.kinde.writeMeter({
    agreementId: agreement.id,
    featureKey,
    totalUnits,
    startBeforeMs,
  });
  // Kinde dates its records by the second, and only their dates show in which order it lists them.
  await run.sleep(SECOND_MS);
  return result.kind === "failed" && !isUnpriced(result) ? result : null;
}

async function checkWrite(run: MeterRun, totalUnits: number): Promise<SandboxFinding> {
  return await checkShown(run, totalUnits, await write(run, totalUnits));
}

async function checkShown(
  run: MeterRun,
  totalUnits: number,
  failure: Failure | null,
): Promise<SandboxFinding> {
  if (failure?.code === "rejected")
    return checkAssumption(false, `Kinde refused a total of ${totalUnits} (${failure.message})`);
  if (failure !== null) succeeded(failure, "create:meter_usage");
  let shownUnits = 0;
  await waitFor(run, async () => {
    shownUnits = await readTotal(run, run.agreement.id, run.featureKey);
    return shownUnits === totalUnits;
  });
  return checkAssumption(
    shownUnits === totalUnits,
    `Kinde took a total of ${totalUnits}, and shows ${shownUnits}`,
  );
}

/** Kinde gives no total for a closed period, so the reconciler finds it in the records. This reads them in that way. */
async function checkRecords({ kinde, agreement, featureKey, nowMs }: MeterRun): Promise<SandboxFinding> {
  const startMs = nowMs() - DAY_MS;
  const read = await kinde.readMeter({ agreementId: agreement.id, featureKey, sinceMs: startMs });
  const total = closingTotalOfCycle(succeeded(read, "read:meter_usage"), { startMs, endMs: Infinity });
  return total.kind === "total"
    ? checkAssumption(
        total.totalUnits === LOWER_UNITS,
        `Kinde's records end with a total of ${total.totalUnits}`,
      )
    : checkAssumption(false, total.reason);
}

async function checkZero(run: MeterRun): Promise<SandboxFinding> {
  const failure = await write(run, 0);
  if (failure?.code !== "rejected") return await checkShown(run, 0, failure);
  const finding = await checkWrite(run, 1);
  return { ...finding, detail: `Kinde refused 0, so a full refund leaves 1 unit. ${finding.detail}` };
}

/** Writes the total that the customer had, or the lowest one that Kinde takes. Returns whether that worked. */
async function restoreTotal(run: MeterRun): Promise<boolean> {
  const { agreement, featureKey, totalUnits: beforeUnits } = run;
  const report = (isRestored: boolean, detail: string): boolean => {
    const next = `in Kinde, correct the ${featureKey} usage of ${run.customerId} to ${beforeUnits} before its invoice`;
    run.onStep({
      name: "clean-up",
      ...(isRestored ? ok(detail) : failed("unexpected_answer", detail, next)),
    });
    return isRestored;
  };
  try {
    let shownUnits = await readTotal(run, agreement.id, featureKey);
    const isRestored = (): boolean => shownUnits === beforeUnits || (beforeUnits === 0 && shownUnits === 1);
    // A higher total means that Kinde adds the writes up, so another write would raise the invoice.
    if (!isRestored() && shownUnits <= Math.max(beforeUnits, FIRST_UNITS)) {
      await checkWrite(run, Math.max(beforeUnits, 1));
      shownUnits = await readTotal(run, agreement.id, featureKey);
    }
    return report(isRestored(), `the meter shows ${shownUnits}, and showed ${beforeUnits} before`);
  } catch (error) {
    if (!(error instanceof KindeSandboxError)) throw error;
    return report(false, error.message);
  }
}
