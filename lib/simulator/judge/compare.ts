/** Compares each local customer's bill with what the product's public functions return and with Stripe's totals. */
import { must } from "../../shared/assert.ts";
import type { Actor, Scene } from "../perform.ts";
import { OPERATOR_KEY_HASH, SERVICE_KEY_HASH } from "../server.ts";
import { STRIPE_FEATURES } from "../stripe.ts";
import { Sums } from "../sums.ts";
import { check } from "../violation.ts";
import type { World } from "../world.ts";
import { Bill, windowName } from "./bill.ts";
import { owedOf, type StripeMeter } from "./charges.ts";
import type { Operation } from "./operations.ts";
import { cycleOf } from "./terms.ts";

/** Every run starts in the first and ends in the second. */
const CYCLES = ["2026-10", "2026-11"];
const PARTS = ["units", "includedUnits", "prepaidUnits"] as const;

interface Statement {
  readonly cycle: { readonly name: string };
  readonly amount: string | null;
  readonly lines: readonly (Record<(typeof PARTS)[number], number> & {
    readonly feature: string;
    readonly plan: string | null;
    readonly amount: string | null;
  })[];
}

interface FeatureUsage {
  readonly feature: string;
  readonly cycle: { readonly name: string };
  readonly usedUnits: number;
  readonly prepaidUsedUnits: number;
  readonly overCapUnits: number;
  readonly included: { readonly usedUnits: number } | null;
  readonly caps: readonly { key: string; per: string; value?: string | null; usedUnits: number }[];
}

export const isJudged = ({ externalId, customer }: Actor): boolean =>
  externalId !== null && customer === null;

export async function checkBills({ world, actors }: Scene): Promise<void> {
  for (const actor of actors.filter(isJudged)) {
    const { accountId } = actor;
    const { bill, meters } = replay(world, accountId);
    for (const meter of meters) checkStripe(world, bill, meter);
    for (const cycle of CYCLES) {
      const statement = await read<Statement>(world, OPERATOR_KEY_HASH, "statements:ofAccount", {
        accountId,
        cycle,
      });
      checkStatement(actor, bill, statement);
    }
    await checkBalances(world, actor, bill);
  }
}

/** The bill so far, and the events at Stripe that it does not explain. */
export function replay(world: World, accountId: string): { bill: Bill; meters: StripeMeter[] } {
  const operations = world.checks.history.operationsOf(accountId);
  const meters = stripeMetersOf(world, operations);
  const bill = new Bill(STRIPE_FEATURES);
  for (const operation of operations) {
    bill.apply(operation);
    for (const meter of meters) bill.charges.matchNextEvent(meter);
  }
  return { bill, meters };
}

function checkStatement({ name }: Actor, bill: Bill, { cycle, amount, lines }: Statement): void {
  const [expected, actual, unpriced] = [new Sums(), new Sums(), new Sums()];
  let totalCents: number | null = null;
  for (const charge of bill.charges.all.filter((each) => each.cycle === cycle.name)) {
    const line = `${charge.feature} on ${charge.terms.plan?.key ?? null}`;
    const { cents, isFree } = bill.timeline.priceOf(charge);
    for (const part of PARTS) expected.add(`${part} of ${line}`, charge[part]);
    if (cents === null && !isFree) unpriced.add(line, charge.units);
    expected.add(`cents of ${line}`, (cents ?? 0) * charge.units);
    if (cents === null) expected.add(`units without a price of ${line}`, charge.units);
    else if (PARTS.some((part) => charge[part] !== 0)) totalCents = (totalCents ?? 0) + cents * charge.units;
  }
  for (const line of lines) {
    for (const part of PARTS) actual.add(`${part} of ${line.feature} on ${line.plan}`, line[part]);
    actual.add(`cents of ${line.feature} on ${line.plan}`, centsIn(line.amount));
    if (line.amount === null)
      actual.add(`units without a price of ${line.feature} on ${line.plan}`, line.units);
  }
  checkEqual("a statement's lines match the bill", `${name} ${cycle.name}`, expected, actual);
  const isUnknown = [...unpriced.names()].some((line) => unpriced.of(line) !== 0);
  // Without any priced usage, the amount is null, or 0 if all of it was refunded.
  const allowed = isUnknown ? [null] : totalCents === null ? [null, 0] : [totalCents];
  check(
    allowed.includes(amount === null ? null : centsIn(amount)),
    "a statement's amount matches the bill",
    () => `${name} ${cycle.name}: expected ${JSON.stringify(allowed)} cents, got ${amount}`,
  );
}

function stripeMetersOf({ stripe }: World, operations: readonly Operation[]): StripeMeter[] {
  const requests = operations.flatMap((operation) =>
    operation.kind === "customer" ? operation.request : [],
  );
  const links = new Set(requests.flatMap(({ stripeCustomerId }) => stripeCustomerId ?? []));
  const cycleAt = (atMs: number): string => cycleOf(requests[0]!.cycleAnchor!, atMs);
  return [...links].flatMap((stripeCustomerId) =>
    STRIPE_FEATURES.flatMap((feature) =>
      CYCLES.map((cycle) => {
        const events = stripe
          .eventsOf(stripeCustomerId, feature)
          .filter(({ seconds }) => cycleAt(seconds * 1000) === cycle);
        return { stripeCustomerId, feature, cycle, eventUnits: events.map(({ units }) => units) };
      }),
    ),
  );
}

function checkStripe({ checks }: World, bill: Bill, meter: StripeMeter): void {
  const owed = bill.charges.owedTo(meter).flat();
  const describe = (): string => `${JSON.stringify(meter)} is owed ${owedOf(owed)}`;
  check(meter.eventUnits.length === 0, "Stripe is sent only what the bill owes it", describe);
  const isReviewed = [...checks.mirror.rows("reviews").values()].some(
    ({ subject, status }) => status === "open" && owed.some(({ meterId }) => meterId === subject),
  );
  check(owed.length === 0 || isReviewed, "Stripe is sent the whole bill, or a review exists", describe);
}

async function checkBalances(world: World, { name, externalId }: Actor, bill: Bill): Promise<void> {
  const [expected, actual] = [new Sums(), new Sums()];
  const compare = (balance: string, units: number): void => {
    expected.add(balance, bill.spent.of(balance));
    actual.add(balance, units);
  };
  const { usage } = await read<{ usage: FeatureUsage[] }>(world, SERVICE_KEY_HASH, "customers:get", {
    externalId,
  });
  for (const { feature, cycle, included, caps, ...used } of usage) {
    compare(`used ${feature} ${cycle.name}`, used.usedUnits);
    compare(`prepaid ${feature} ${cycle.name}`, used.prepaidUsedUnits);
    compare(`overCap ${feature} ${cycle.name}`, used.overCapUnits);
    if (included !== null) compare(`included ${feature} ${cycle.name}`, included.usedUnits);
    for (const cap of caps.filter(({ per }) => per === "cycle"))
      compare(windowName(feature, cap.key, cycle.name, cap.value), cap.usedUnits);
  }
  for (const { key } of bill.grants) {
    const args = { externalId, key };
    const { grant } = await read<{ grant: { usedUnits: number } }>(
      world,
      SERVICE_KEY_HASH,
      "grants:get",
      args,
    );
    compare(`grant ${key}`, grant.usedUnits);
  }
  checkEqual("budgets, grants and caps match the bill", name, expected, actual);
}

function checkEqual(rule: string, subject: string, expected: Sums, actual: Sums): void {
  const differences = [...new Set([...expected.names(), ...actual.names()])]
    .filter((name) => expected.of(name) !== actual.of(name))
    .map((name) => `${name}: expected ${expected.of(name)}, got ${actual.of(name)}`);
  check(differences.length === 0, rule, () => `${subject}: ${differences.join("; ")}`);
}

async function read<Answer>(
  { server, clock }: World,
  keyHash: string,
  path: string,
  args: object,
): Promise<Answer> {
  const answer = await server.as(keyHash).query<Answer>(path, { ...args, afterMs: clock.nowMs() });
  return must(answer, "every call succeeds after faults have stopped");
}

function centsIn(amount: string | null): number {
  return Math.round(Number(amount) * 100);
}
