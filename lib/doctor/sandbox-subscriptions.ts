import { ok } from "./report.ts";
import { HOUR_MS, MINUTE_MS, SECOND_MS } from "../shared/durations.ts";
import {
  cancelAtPeriodEnd,
  cancelNow,
  changeAtPeriodEnd,
  feeOrUsagePartOf,
  raiseFee,
  swapItems,
} from "../providers/stripe/changes.ts";
import { failureOf, isMissingResourceError, readSummary } from "../providers/stripe/client.ts";
import { readCustomer } from "../providers/stripe/reads.ts";
import {
  checkAssumption,
  createPrice,
  sandboxMeterEvent,
  floorToMinute,
  report,
  runScenario,
  type SandboxFinding,
  type SandboxRun,
  sendSandboxEvent,
  subscribe,
  type TestClock,
  waitFor,
  withTestClock,
} from "./sandbox-run.ts";
import type { Subscription } from "../providers/stripe/subscriptions.ts";

/* Runs Holdfast's code for changing and reading subscriptions against a Stripe sandbox. */

export async function checkSubscriptions(run: SandboxRun, meterId: string): Promise<void> {
  await runScenario(run, "plan changes", () =>
    withTestClock(run, (clock) => checkChanges(run, meterId, clock)),
  );
  await runScenario(run, "deleted customer", () => checkLostCustomers(run, meterId));
}

const pricesOf = (items: Subscription["items"] = []): string =>
  items
    .map(({ priceId }) => priceId)
    .toSorted()
    .join();

async function checkChanges(run: SandboxRun, meterId: string, clock: TestClock): Promise<void> {
  const { stripe } = run;
  const [low, high, metered] = [
    await createPrice(run, 1000),
    await createPrice(run, 2000),
    await createPrice(run, 1, meterId),
  ];
  const { customer, subscription } = await subscribe(run, clock, [low, metered]);
  const read = async (): Promise<Subscription | undefined> =>
    (await readCustomer(stripe, customer)).subscriptions[0];

  const upgrade = { subscription, own: subscription.items.data, items: [{ price: high, quantity: 1 }] };
  await raiseFee(stripe, upgrade, "check");
  await swapItems(stripe, feeOrUsagePartOf(upgrade, "usage"));
  const upgraded = await read();
  const isUpgraded = pricesOf(upgraded?.items) === high;
  report(
    run,
    "upgrade",
    checkAssumption(
      isUpgraded,
      `a read right after it ${isUpgraded ? "shows" : "does not show"} only the new price`,
    ),
  );

  const items = [
    { price: low, quantity: 1 },
    { price: metered, meterId },
  ];
  const changed = await stripe.subscriptions.retrieve(subscription.id);
  await changeAtPeriodEnd(stripe, { subscription: changed, own: changed.items.data, items });
  const { next = null, periodEndMs: endMs = 0 } = (await read()) ?? {};
  const leaving = await subscribe(run, clock, [metered]);
  await cancelAtPeriodEnd(stripe, leaving.subscription);
  const ending = await subscribe(run, clock, [metered]);
  await clock.advanceTo(endMs - HOUR_MS);
  await sendSandboxEvent(run, sandboxMeterEvent(run, leaving.customer, 1, endMs - 2 * HOUR_MS));
  await sendSandboxEvent(run, sandboxMeterEvent(run, ending.customer, 100, endMs - 2 * HOUR_MS));
  const range = { startMs: floorToMinute(clock.startMs), endMs: floorToMinute(endMs) };
  await waitFor(run, async () => (await readSummary(stripe, meterId, ending.customer, range)) >= 100);
  await cancelNow(stripe, ending.subscription.id);
  await clock.advanceTo(endMs + MINUTE_MS);
  await sendSandboxEvent(run, sandboxMeterEvent(run, leaving.customer, 10, floorToMinute(endMs) - SECOND_MS));
  await waitFor(run, async () => (await readSummary(stripe, meterId, leaving.customer, range)) >= 11);
  await clock.advanceTo(endMs + 3 * HOUR_MS);

  const lower = [low, metered].toSorted().join();
  const isDowngraded =
    next?.atMs === endMs && pricesOf(next.items) === lower && pricesOf((await read())?.items) === lower;
  report(
    run,
    "downgrade",
    checkAssumption(
      isDowngraded,
      `it ${isDowngraded ? "took" : "did not take"} effect at the period's end, as scheduled`,
    ),
  );
  const lines = (await stripe.invoices.list({ customer: leaving.customer })).data.flatMap(
    (invoice) => invoice.lines.data,
  );
  const units = lines.reduce((sum, { quantity }) => sum + (quantity ?? 0), 0);
  const billed = `the last invoice has ${units} units (expected 1 sent before the end and 10 sent just after)`;
  report(run, "cancellation", checkAssumption(units === 11, billed));
  report(run, "last invoices", await checkLastInvoices(run, [leaving.customer, ending.customer]));
}

/** Stripe is reported to leave the last invoice of an ended subscription as a draft. */
async function checkLastInvoices(
  { stripe }: SandboxRun,
  customers: readonly string[],
): Promise<SandboxFinding> {
  const statuses: string[] = [];
  for (const customer of customers) {
    const [last] = (await stripe.invoices.list({ customer })).data;
    statuses.push((last?.total ? last.status : null) ?? "missing");
  }
  return checkAssumption(
    statuses.every((status) => status === "paid"),
    `the last invoice is ${statuses[0]} after the period's end, and ${statuses[1]} after ending now (expected paid)`,
  );
}

async function checkLostCustomers(run: SandboxRun, meterId: string): Promise<void> {
  const { stripe, name } = run;
  const { id: deleted } = await stripe.customers.create({ name });
  await stripe.customers.del(deleted);
  const endMs = floorToMinute(run.nowMs());
  for (const [expected, customer] of [
    ["deleted", deleted],
    ["missing", "cus_holdfastcheck"],
  ] as const) {
    const { customer: state } = await readCustomer(stripe, customer);
    report(run, `${expected} customer`, checkAssumption(state === expected, `Holdfast reads it as ${state}`));
    const finding = await readSummary(stripe, meterId, customer, { startMs: endMs - HOUR_MS, endMs }).then(
      (units) => ok(`Stripe returns a summary of ${units}`),
      (thrown: unknown) =>
        checkAssumption(isMissingResourceError(thrown, "customer"), failureOf(thrown).error),
    );
    report(run, `summary of a ${expected} customer`, finding);
  }
}
