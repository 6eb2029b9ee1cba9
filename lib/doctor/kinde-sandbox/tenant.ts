import { firstSubscribedMs } from "../../providers/kinde/entitlements.ts";
import { isOrgCode } from "../../rules/accounts/owner.ts";
import { HOUR_MS } from "../../shared/durations.ts";
import { skipped } from "../report.ts";
import { checkMeter, FIRST_UNITS, LOWER_UNITS } from "./meters.ts";
import { checkPeriod, checkPlanChange } from "./periods.ts";
import {
  type KindeRun,
  KindeSandboxError,
  readActiveAgreements,
  readTotal,
  type Subject,
  succeeded,
} from "./run.ts";

export interface KindeSandboxRequest {
  /** The test customer's user id or organization code. */
  readonly ownerId: string;
  readonly featureKey: string;
  /** The plan to change to. Without it, the plan stays. */
  readonly planKey?: string | undefined;
  /** Whether to write to a meter that has more usage than an earlier run can have left. */
  readonly mayOverwrite: boolean;
  readonly isDryRun: boolean;
}

/**
 * Tests what Holdfast assumes about Kinde, on one customer. Throws `KindeSandboxError`, before any write, if that
 * customer is unsuitable.
 */
export async function checkKindeTenant(run: KindeRun, request: KindeSandboxRequest): Promise<void> {
  const subject = await readSubject(run, request);
  refuseUnsafeWrites(subject, request, run.nowMs());
  for (const line of describeWrites(subject, request)) run.say(line);
  if (request.isDryRun) return;
  await checkPeriod(run, subject);
  const isMeterSound = await checkMeter({ ...run, ...subject });
  if (request.planKey !== undefined && isMeterSound)
    return await checkPlanChange(run, subject, request.planKey);
  // A plan change ends the agreement, after which a wrong total could not be corrected.
  const because =
    request.planKey === undefined ? "no second plan was named with --plan" : "a meter check failed";
  run.onStep({ name: "plan change", ...skipped(because) });
}

async function readSubject(run: KindeRun, { ownerId, featureKey }: KindeSandboxRequest): Promise<Subject> {
  const scope = isOrgCode(ownerId) ? "read:organizations" : "read:users";
  const owner = succeeded(await run.kinde.findCustomer({ userId: ownerId }), scope);
  if (owner.kind === "not_found") throw new KindeSandboxError(`Kinde has no user or organization ${ownerId}`);
  const { customerId } = owner;
  const [agreement, another] = customerId === null ? [] : await readActiveAgreements(run, customerId);
  if (customerId === null || agreement === undefined)
    throw new KindeSandboxError(`${ownerId} has no plan; subscribe it to one first`);
  if (another !== undefined)
    throw new KindeSandboxError(`${ownerId} has several active agreements; name a customer that has one`);
  const { plans, entitlements } = succeeded(
    await run.kinde.readEntitlements({ customerId }),
    "read:billing_entitlements",
  );
  const keys = entitlements.map((each) => each.featureKey);
  if (!keys.includes(featureKey))
    throw new KindeSandboxError(
      `the plan ${agreement.planKey} has no feature ${featureKey}; pass --feature with one of: ${keys.join(", ")}`,
    );
  const totalUnits = await readTotal(run, agreement.id, featureKey);
  return { customerId, agreement, subscribedAtMs: firstSubscribedMs(plans), featureKey, totalUnits };
}

function refuseUnsafeWrites(subject: Subject, request: KindeSandboxRequest, nowMs: number): void {
  const { agreement, featureKey, totalUnits } = subject;
  if (request.planKey === agreement.planKey)
    throw new KindeSandboxError(`${request.ownerId} is already on ${agreement.planKey}; name another plan`);
  if (totalUnits > FIRST_UNITS && !request.mayOverwrite)
    throw new KindeSandboxError(
      `the ${featureKey} meter of ${request.ownerId} shows ${totalUnits}; name a customer without usage, or pass ` +
        "--overwrite to replace that total and write it back afterwards",
    );
  // Kinde would invoice a test total if the period ended during the checks.
  if ((agreement.periodEndMs ?? Infinity) < nowMs + HOUR_MS)
    throw new KindeSandboxError(
      "the customer's period has ended or ends within an hour; run this after it has renewed",
    );
}

function describeWrites(subject: Subject, { ownerId, planKey }: KindeSandboxRequest): string[] {
  const { customerId, agreement, featureKey, totalUnits } = subject;
  const last =
    totalUnits === 0 ? "That unit stays, and can be invoiced." : `It then writes ${totalUnits} back.`;
  const lines = [
    `Test customer: ${ownerId} (${customerId}), on ${agreement.planKey}. Its ${featureKey} meter shows ${totalUnits}.`,
    `The command writes the totals ${FIRST_UNITS}, ${FIRST_UNITS}, ${LOWER_UNITS} and 0 to that meter, and 1 if Kinde refuses 0. ${last}`,
  ];
  if (planKey !== undefined)
    lines.push(
      `It then changes the plan to ${planKey}, and does not change it back. Kinde can invoice that plan's fee, ` +
        "and invoices or forgives the usage so far as your billing policy says.",
    );
  return lines;
}
