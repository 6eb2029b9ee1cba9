import { setTimeout as sleep } from "node:timers/promises";
import { onTestFinished } from "vitest";
import { TERMINAL_FAULTS } from "../../../../lib/emulators/kinde/fault-kinds.ts";
import type { StripeFault } from "../../../../lib/emulators/stripe/api.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS } from "../../../../lib/shared/durations.ts";
import type { Backend } from "../../../helpers/backend.ts";
import { dashboardHelpers } from "../../../helpers/dashboard.ts";
import { customerEvent, deliverToInbox, FREE, PRO } from "../../../helpers/inbox.ts";
import { METER_READ, METER_WRITE, openKindeLedger } from "../../../helpers/kinde-ledger.ts";
import { openStripe, RUN_ALL_WORKERS_OPTIONS } from "../../../helpers/stripe.ts";
import { operatorCaller } from "../../../helpers/tenant.ts";
import { controlCaller } from "../../../lib/emulators/kinde/calls.ts";

/** One customer at a provider's emulator. */
export interface World {
  readonly backend: Pick<Backend, "readAll">;
  readonly operator: Pick<ReturnType<typeof operatorCaller>, "query" | "mutation" | "action">;
  readonly accountId: string;
  /** Each fault by its name. It is injected for one request, or until `endFaults`. */
  readonly faults: Readonly<Record<string, (isLasting: boolean) => unknown>>;
  /** Long enough for every retry to become due, and for a lasting difference to be confirmed. */
  readonly calmMs: number;
  endFaults(): unknown;
  use(units: number): Promise<unknown>;
  changePlan(): Promise<unknown>;
  /** Moves the clocks in one step, and runs each worker that has become due. */
  pass(ms: number): Promise<void>;
  /** Waits until a read can show what the provider holds. */
  awaitSummaries(): Promise<void>;
  /** What the emulator's meter holds, by agreement. */
  heldUnits(): Promise<(agreementId: string) => number>;
}

/** A delayed write is applied after this much real time. */
const LATE_MS = 30;
/** A timeout takes five real seconds, and then leaves Holdfast where a delayed write does. */
const RESPONSE_FAULTS = TERMINAL_FAULTS.filter((fault) => fault !== "timeout");

export async function openKindeWorld(): Promise<World> {
  const kinde = await openKindeLedger();
  onTestFinished(() => kinde.close());
  const { backend, customer, emulator, accountId } = kinde;
  let agreement = { id: customer.agreementId, key: FREE };
  let [copies, mayBeLate] = [1, false];
  const pass = async (ms: number): Promise<void> => {
    emulator.advance(ms);
    backend.setClockMs(backend.nowMs() + ms);
    await backend.advanceMs(0);
  };
  const faultsAt = (step: string, endpoint: string, faults: readonly string[]) =>
    faults.map((fault) => [
      `${step} ${fault}`,
      (isLasting: boolean) => {
        mayBeLate ||= fault === "late_write";
        const count = isLasting ? undefined : 1;
        return kinde.fault(fault, { endpoint, count, lateMs: LATE_MS, delayMs: 5, resetSeconds: 60 });
      },
    ]);
  await kinde.signIn();
  await pass(2 * MINUTE_MS);
  return {
    backend,
    accountId,
    operator: operatorCaller(backend),
    calmMs: HOUR_MS,
    faults: {
      ...Object.fromEntries([
        ...faultsAt("write", METER_WRITE, [...RESPONSE_FAULTS, "slow", "already_exists"]),
        ...faultsAt("read", METER_READ, [...RESPONSE_FAULTS, "slow", "two_digit_offset"]),
        ...faultsAt("add", METER_WRITE, ["second_writer"]),
        ...faultsAt("other", "GET /api/v1/billing/entitlements", ["status_503", "malformed_json"]),
      ]),
      // The history delivers the webhooks itself, so that a seed always gives the same order.
      "other webhook_loss": () => (copies = 0),
      "other webhook_duplicate": () => (copies = 3),
    },
    endFaults() {
      copies = 1;
      return kinde.endFaults();
    },
    use: (units) => kinde.ledger.clicks(accountId, 1, { units }),
    async changePlan() {
      const [old, key] = [agreement, agreement.key === PRO ? FREE : PRO];
      agreement = { id: (await kinde.changePlan(key)).json.agreement.id, key };
      const time = new Date(emulator.nowMs()).toISOString();
      const ids = { user_id: customer.userId, customer_id: customer.customerId };
      const eventOf = (type: string, { id, key }: typeof old) =>
        customerEvent(type, `${type} ${id}`, time, { ...ids, agreement_id: id, plan: { key } });
      for (let copy = 0; copy < copies; copy += 1) {
        await deliverToInbox(backend, eventOf("plan_changed", agreement));
        await deliverToInbox(backend, eventOf("agreement_cancelled", old));
      }
      await pass(0);
    },
    pass,
    awaitSummaries: () => Promise.resolve(),
    async heldUnits() {
      if (mayBeLate) await sleep(2 * LATE_MS);
      const meters: { agreementId: string; totalUnits: number }[] = (
        await controlCaller(emulator.url)("/control/state")
      ).json.meters;
      return (id) => meters.find(({ agreementId }) => agreementId === id)?.totalUnits ?? 0;
    },
  };
}

const STRIPE_FAULTS: readonly StripeFault[] = [
  "lost",
  "recorded_503",
  "unreachable",
  "503",
  "bare_503",
  "429",
  "403",
  "400",
];

export async function openStripeWorld(): Promise<World> {
  const world = await openStripe(RUN_ALL_WORKERS_OPTIONS);
  const { stripe } = world;
  const backend = world.backend();
  const { keys } = dashboardHelpers(backend);
  await world.operator("PUT /plans/max", {
    name: "Max",
    limits: { tokens: null },
    currency: "USD",
    prices: { tokens: "0.01" },
  });
  const { accountId } = (await world.link("acme")).customer;
  let plan = "pro";
  const active = new Map<string, { fault: StripeFault; isLasting: boolean }>();
  stripe.fault = (_customer, method) => {
    const found = active.get(method);
    if (!found?.isLasting) active.delete(method);
    return found?.fault ?? null;
  };
  // Like Kinde's second writer, these faults change the meter right after a write.
  let extra: { units: (units: number) => number; isLasting: boolean } | null = null;
  const { fetch } = stripe;
  const fetchAndTamper: typeof fetch = (...args) => {
    const count = stripe.events.length;
    return fetch(...args).finally(() => {
      const event = stripe.events[count];
      if (event === undefined || extra === null) return;
      stripe.events[count] = { ...event, units: extra.units(event.units) };
      if (!extra.isLasting) extra = null;
    });
  };
  Object.assign(stripe, { fetch: fetchAndTamper });
  const faultsAt = (step: string, method: string) =>
    STRIPE_FAULTS.map((fault) => [
      `${step} ${fault}`,
      (isLasting: boolean) => active.set(method, { fault, isLasting }),
    ]);
  return {
    backend,
    accountId,
    operator: {
      query: (path, args) => backend.query(path, { ...keys, ...args }),
      mutation: (path, args) => backend.mutation(path, { ...keys, ...args }),
      action: (path, args) => backend.action(path, { ...keys, ...args }),
    },
    calmMs: DAY_MS,
    faults: {
      ...Object.fromEntries([...faultsAt("write", "POST"), ...faultsAt("read", "GET")]),
      "add second_writer": (isLasting) => (extra = { units: (units) => units + 7, isLasting }),
      "other dropped_event": (isLasting) => (extra = { units: () => 0, isLasting }),
    },
    endFaults() {
      active.clear();
      extra = null;
    },
    use: (units) => world.use("acme", units),
    changePlan: () => world.link("acme", { plan: (plan = plan === "pro" ? "max" : "pro") }),
    pass: world.pass,
    // Stripe's summaries lag, so a run can judge only events that have had time to appear.
    async awaitSummaries() {
      // A due report can fail once, is then sent, and then appears.
      for (let hour = 0; hour < 3; hour += 1) await world.pass(HOUR_MS + MINUTE_MS);
    },
    heldUnits: () => Promise.resolve(() => stripe.total("cus_acme")),
  };
}
