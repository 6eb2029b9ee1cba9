// Steps for the customers of a release's fixture. A row is one customer: its id, its history before the upgrade, and the
// steps after it.
import { expect } from "vitest";
import { MINUTE_MS } from "../../lib/shared/durations.ts";
import { controlCaller, machineCaller } from "../lib/emulators/kinde/calls.ts";
import type { Fields, upgrade } from "./upgrade.ts";

type Product = Awaited<ReturnType<typeof upgrade>>;
interface Customer {
  readonly product: Product;
  readonly id: string;
  /** The recorded `accountId`, `jobs` in the order of their start, and at Kinde `userId` and `agreementIds`. */
  readonly recorded: Fields;
  /** Names the row and its step in a failure. */
  readonly label: string;
}
export type Step = (customer: Customer) => Promise<unknown>;
export type Row = [id: string, history: string, ...steps: Step[]];

export async function call(
  { product, id, label }: Customer,
  request: string,
  body?: object,
): Promise<Fields> {
  const response = await product.as(id)(request, body);
  expect.soft(response, label).toMatchObject({ status: 200 });
  return response;
}

export const settle =
  (usedUnits: number, job = 0): Step =>
  async (customer) => {
    const body = { outcome: "completed", usedUnits, fence: 1 };
    const settled = await call(customer, `POST /jobs/${customer.recorded.jobs[job].id}/settle`, body);
    expect.soft(settled, customer.label).toMatchObject({ job: { status: "completed", usedUnits } });
  };
export const extend =
  (units: number): Step =>
  (customer) =>
    call(customer, `POST /jobs/${customer.recorded.jobs[0].id}/extend`, { units, fence: 1 });
export const use =
  (units: number): Step =>
  (customer) =>
    call(customer, "POST /usage/events", { events: [{ key: `upgraded-${units}`, units }] });
export const refundJob: Step = (customer) =>
  call(customer, "POST /usage/refunds", { jobId: customer.recorded.jobs[0].id });
export const refundEvent =
  (index: number): Step =>
  (customer) =>
    call(customer, "POST /usage/refunds", { eventKey: `event-${index}` });
export const switchTo =
  (plan: string): Step =>
  async ({ product, id, label }) =>
    expect
      .soft(await product.service(`PUT /customers/${id}`, { plan }), label)
      .toMatchObject({ status: 200 });

/** Checks what the current cycle's usage costs in dollars, without fees. */
export const costs =
  (dollars: number): Step =>
  async (customer) => {
    const { lines } = await call(customer, "GET /usage/statement");
    const sum = lines.reduce((total: number, { amount }: Fields) => total + Number(amount), 0);
    expect.soft(sum, customer.label).toBe(dollars);
  };
export const packHas =
  (prepaidUnits: number): Step =>
  async (customer) =>
    expect.soft((await call(customer, "GET /usage")).prepaidUnits, customer.label).toBe(prepaidUnits);
/** Shows how many of Starter's included units are left: 1,000 more units there bring the cost to `dollars`. */
export const thenStarterCosts = (dollars: number): Step[] => [switchTo("starter"), use(1000), costs(dollars)];

/** All rows share one database, because opening it takes longer than their steps. */
export async function runRows(product: Product, rows: readonly Row[]): Promise<void> {
  for (const [id, history, ...steps] of rows) {
    const recorded = product.recorded.billing.customers[id];
    for (const [index, step] of steps.entries())
      await step({ product, id, recorded, label: `${id} (${history}), step ${index + 1}` });
  }
}

async function advance({ kinde, backend }: Product, ms: number): Promise<void> {
  kinde!.advance(ms);
  await backend.advanceMs(ms);
}

export const switchAtKinde =
  (planKey: string): Step =>
  async ({ product, recorded }) => {
    const control = controlCaller(product.kinde!.url);
    const { json } = await control(`/control/users/${recorded.userId}/plan`, { planKey });
    recorded.agreementIds.push(json.agreement.id);
    await advance(product, 2 * MINUTE_MS);
    await product.backend.action("limits:readInBackground", { accountId: recorded.accountId });
  };

/** Lets the reporter run, and checks Kinde's meter of the current agreement. */
export const meterHas =
  (units: number): Step =>
  async ({ product, recorded, label }) => {
    await advance(product, MINUTE_MS);
    await product.operator("POST /ops/report");
    const query = `customer_agreement_id=${recorded.agreementIds.at(-1)}&feature_code=tokens`;
    const read = await machineCaller(product.kinde!.url);
    const { json } = await read(`/api/v1/billing/meter_usage?${query}`);
    expect.soft(json.current_usage, label).toBe(units);
  };
