import { controlCaller, addCustomer, machineCaller, type Customer } from "../lib/emulators/kinde/calls.ts";
import { EMULATOR_ENV, openEmulator } from "../lib/emulators/kinde/emulator-server.ts";
import { createBackend } from "./backend.ts";
import { ledgerHelpers } from "./ledger.ts";

const METER_PATH = "/api/v1/billing/meter_usage";
export const METER_WRITE = `POST ${METER_PATH}`;
export const METER_READ = `GET ${METER_PATH}`;

/** Starts a deployment and the Kinde emulator over HTTP, with one customer and synchronized clocks. */
export async function openKindeLedger({
  aheadMs = 0,
  emulatorEnv,
}: { aheadMs?: number; emulatorEnv?: Record<string, string> } = {}) {
  const emulator = await openEmulator({ env: emulatorEnv });
  const customer: Customer = await addCustomer(emulator.url, "grace@example.com");
  // The test starts `aheadMs` after the customer signed up.
  emulator.advance(aheadMs);
  const env = {
    KINDE_ISSUER_URL: emulator.url,
    HOLDFAST_CURRENCY: "USD",
    KINDE_M2M_CLIENT_ID: EMULATOR_ENV["KINDE_M2M_CLIENT_ID"]!,
    KINDE_M2M_CLIENT_SECRET: EMULATOR_ENV["KINDE_M2M_CLIENT_SECRET"]!,
  };
  const backend = await createBackend({ startMs: emulator.nowMs(), env });
  const accountId = await backend.mutation<string>("signIn:link", {
    kindeUserId: customer.userId,
    customerId: customer.customerId,
    email: "grace@example.com",
  });
  const call = controlCaller(emulator.url);
  const readMeter = await machineCaller(emulator.url);

  return {
    emulator,
    customer,
    accountId,
    backend,
    ledger: ledgerHelpers(backend),
    /** Reads the limit and the billing agreements from the provider, as a sign-in or a return from the plan page does. */
    signIn: () => backend.as({ subject: customer.userId }).action("limits:refreshNow", {}),
    async agreementIds(): Promise<string[]> {
      const rows = await backend.readAll<{ _id: string; _creationTime: number; agreementId: string }>(
        "agreements",
      );
      return rows.map(({ agreementId }) => agreementId);
    },
    /** Advances the emulator's and the backend's clocks together. */
    async advance(ms: number): Promise<void> {
      emulator.advance(ms);
      await backend.advanceMs(ms);
    },
    async fault(fault: string, change: Record<string, unknown> = {}): Promise<void> {
      const reply = await call("/control/faults", { fault, endpoint: METER_WRITE, count: 1, ...change });
      if (reply.status !== 201) throw new Error(reply.text);
    },
    endFaults: () => call("/control/faults", undefined, "DELETE"),
    changePlan: (planKey: string) => call(`/control/users/${customer.userId}/plan`, { planKey }),
    /** Deletes the customer and all of its data at the provider. */
    async removeCustomer(): Promise<void> {
      const reply = await call(`/control/users/${customer.userId}`, undefined, "DELETE");
      if (reply.status >= 300) throw new Error(reply.text);
    },
    /**
     * Returns Kinde's meter total for the current cycle. For an ended billing agreement, it comes from the newest usage
     * record.
     */
    async total(agreementId: string = customer.agreementId): Promise<number> {
      const query = `customer_agreement_id=${agreementId}&feature_code=clicks`;
      const { json } = await readMeter(`${METER_PATH}?${query}`);
      return json.current_usage ?? json.meter_usages[0]?.current_cycle_absolute_usage ?? 0;
    },
    async records(agreementId: string = customer.agreementId): Promise<string[]> {
      const query = `customer_agreement_id=${agreementId}&feature_code=clicks&all_cycles=true`;
      const { json } = await readMeter(`${METER_PATH}?${query}`);
      return json.meter_usages
        .map((record: { meter_value: number }) => String(record.meter_value))
        .toReversed();
    },
    /** Sets the meter to an absolute value directly, bypassing Holdfast. */
    write: (units: number, change: Record<string, string> = {}) =>
      readMeter(METER_PATH, {
        customer_agreement_id: customer.agreementId,
        billing_feature_code: "clicks",
        meter_value: String(units),
        meter_type_code: "absolute",
        ...change,
      }),
    async close(): Promise<void> {
      await backend.close();
      await emulator.close();
    },
  };
}

export type KindeLedger = Awaited<ReturnType<typeof openKindeLedger>>;
