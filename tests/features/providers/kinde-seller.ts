import { onTestFinished } from "vitest";
import { defaultCatalogue } from "../../../lib/emulators/kinde/catalogue.ts";
import { hashApiKey } from "../../../lib/server/auth/api-keys.ts";
import { HOUR_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import { PERIODIC_WORKERS } from "../../../lib/shared/periodic-workers.ts";
import { SERVER_SECRET, type StoredRow } from "../../helpers/backend.ts";
import { customerEvent, deliverToInbox, PRO } from "../../helpers/inbox.ts";
import { METER_READ } from "../../helpers/kinde-ledger.ts";
import type { Template } from "../../helpers/local-backend.ts";
import { openProduct, PRODUCT_OPERATOR_KEY } from "../../helpers/product.ts";
import { saveTemplate } from "../../helpers/templates.ts";
import { controlCaller, machineCaller } from "../../lib/emulators/kinde/calls.ts";
import { EMULATOR_ENV, openEmulator } from "../../lib/emulators/kinde/emulator-server.ts";
import { signedIn } from "../../helpers/signed-in.ts";

const OPERATOR = { serverSecret: SERVER_SECRET, keyHash: hashApiKey(PRODUCT_OPERATOR_KEY) };

export interface SellerOptions {
  readonly isTeam?: boolean;
  readonly planKey?: string;
  /** The trial of Pro. */
  readonly trialDays?: number;
  readonly signUp?: string;
  /** The price of a token, by plan. */
  readonly tokenCents?: Record<string, number>;
  /** Makes Kinde state no amount for any feature of this plan. */
  readonly tieredPlan?: string;
  /** The click limit, by plan. With "absent", the plan has no clicks. */
  readonly clickLimits?: Record<string, number | "absent">;
  readonly env?: Record<string, string>;
}

interface Backup {
  readonly template: Template;
  readonly secret: string;
}

export const at = (date: string, offsetMs = 0): number => Date.parse(`${date}T09:00:00Z`) + offsetMs;

/** A Kinde tenant with one customer, and a Holdfast that does not know the customer yet. */
export async function openSeller(options: SellerOptions = {}) {
  const { isTeam = false, planKey = PRO, trialDays, signUp = "2026-10-05", env } = options;
  const catalogue = defaultCatalogue();
  const pro = catalogue.plans.find(({ key }) => key === PRO)!;
  pro.features.push({ key: "images", name: "Images", limit: 100_000, metered: true, unitAmountCents: 5 });
  pro.trialDays = trialDays;
  for (const { key, features } of catalogue.plans) {
    features[0]!.unitAmountCents = options.tokenCents?.[key] ?? 0;
    if (key === options.tieredPlan) for (const feature of features) feature.unitAmountCents = null;
    const clickLimit = options.clickLimits?.[key] ?? null;
    if (clickLimit === "absent") features.splice(1, 1);
    else features[1]!.limit = clickLimit;
  }
  const emulator = await openEmulator({ catalogue, env });
  onTestFinished(() => emulator.close());
  emulator.advance(at(signUp) - emulator.nowMs());
  const control = controlCaller(emulator.url);
  const { json } = await (isTeam
    ? control("/control/organizations", { name: "Acme", planKey })
    : control("/control/users", {
        givenName: "Grace",
        familyName: "Hopper",
        email: "g@example.com",
        planKey,
      }));
  const { id: userId, code, customerId } = json.user ?? json.organization;
  const agreementIds: string[] = [json.agreement.id];
  const logged: string[] = [];
  const install = (backup?: Backup) =>
    openProduct({
      ...backup,
      startMs: emulator.nowMs(),
      onReport: (_source, text) => void logged.push(text),
      // Each test runs the drift check and the reconciler itself.
      skippedCrons: PERIODIC_WORKERS.flatMap(({ name, isWoken }) => (isWoken ? [] : name)),
      env: {
        ...EMULATOR_ENV,
        KINDE_ISSUER_URL: emulator.url,
        HOLDFAST_CURRENCY: "USD",
        ...(isTeam && { HOLDFAST_CUSTOMER_TYPE: "organization" }),
      },
    });
  let product = await install();
  let keys = 0;
  const rows = <Row>(table: string) => product.backend.readAll<StoredRow & Row>(table);
  const accountId = async () =>
    (await rows<{ customerId: string }>("accounts")).find((row) => row.customerId === customerId)!._id;
  const api = (line: string, body?: unknown) => product.client(product.secret, "acme")(line, body);

  const seller = {
    control,
    logged,
    api,
    rows,
    accountId,
    product: () => product,
    nowMs: emulator.nowMs,
    backUp: async (): Promise<Backup> => ({
      template: await saveTemplate(product.backend),
      secret: product.secret,
    }),
    /** Replaces Holdfast's data with a backup, by default one from before the customer. */
    async restore(backup?: Backup): Promise<void> {
      product = await install(backup);
    },
    /** Moves both clocks at once, and runs the workers that are then due. */
    async jumpTo(atMs: number): Promise<void> {
      emulator.advance(atMs - emulator.nowMs());
      product.backend.clock.setMs(atMs);
      await product.backend.advanceMs(0);
    },
    wait: (ms: number) => seller.jumpTo(emulator.nowMs() + ms),
    /** Reports usage to Kinde as the seller's own code does. */
    async reportItself(featureKey: string, deltaUnits: number): Promise<void> {
      await control("/control/meter", { agreementId: agreementIds.at(-1), featureKey, deltaUnits });
    },
    /** Replaces the meter's total, as a seller that reports totals does. */
    async setTotalItself(featureKey: string, totalUnits: number): Promise<void> {
      const call = await machineCaller(emulator.url);
      await call("/api/v1/billing/meter_usage", {
        customer_agreement_id: agreementIds.at(-1),
        billing_feature_code: featureKey,
        meter_value: String(totalUnits),
        meter_type_code: "absolute",
      });
    },
    async usedUnits(feature = "tokens"): Promise<number> {
      const { usage } = await product.service("GET /customers/acme");
      return usage.find((row: { feature: string }) => row.feature === feature).usedUnits;
    },
    link: () =>
      product.service("PUT /customers/acme", isTeam ? { kindeOrgCode: code } : { kindeUserId: userId }),
    async signIn(): Promise<void> {
      const claims = {
        issuer: emulator.url,
        subject: userId ?? "kp_member",
        org_code: code,
        permissions: [],
      };
      await signedIn(product.backend, claims).action("signIn:enter", {});
    },
    async deliver(type: string, data: object = {}, atMs = emulator.nowMs()): Promise<void> {
      const time = new Date(atMs).toISOString();
      const owner = isTeam ? { org_code: code } : { user_id: userId };
      const event = customerEvent(type, `${type} ${time}`, time, {
        ...owner,
        customer_id: customerId,
        ...data,
      });
      await deliverToInbox(product.backend, event);
      await product.backend.advanceMs(0);
    },
    /** Creates the account without reading Kinde, and leaves the rest to the drift check. */
    async findByDrift(): Promise<void> {
      await product.backend.mutation("signIn:link", { kindeUserId: userId ?? code, customerId, email: null });
      for (let read = 0; read < 2; read += 1) {
        await seller.wait(HOUR_MS / 4);
        await seller.checkDrift();
      }
    },
    checkDrift: async () => await product.backend.action("drift:checkOne", { accountId: await accountId() }),
    async changePlan(key: string, beforeWebhook?: () => Promise<void>): Promise<void> {
      const path = isTeam ? `organizations/${code}` : `users/${userId}`;
      const agreement_id = (await control(`/control/${path}/plan`, { planKey: key })).json.agreement.id;
      agreementIds.push(agreement_id);
      const changedAtMs = emulator.nowMs();
      await beforeWebhook?.();
      await seller.deliver("plan_changed", { agreement_id, plan: { key } }, changedAtMs);
    },
    /** Runs a job and returns its id, or records clicks. */
    async use(units: number, feature = "tokens"): Promise<string> {
      const key = `use-${(keys += 1)}`;
      if (feature === "clicks") {
        const clicks = { accountId: await accountId(), prefix: key, count: 1, units };
        return await product.backend.mutation("testLedger:clicks", clicks);
      }
      const { job } = await api("POST /jobs", { key, feature, units });
      await api(`POST /jobs/${job.id}/settle`, { usedUnits: units, outcome: "completed" });
      return job.id;
    },
    /** Waits for the reporter's next run. */
    async report(): Promise<void> {
      await seller.wait(2 * MINUTE_MS);
      await product.backend.action("ops:report", OPERATOR);
    },
    reconcile: async () =>
      await product.backend.action("ops:reconcile", { ...OPERATOR, accountId: await accountId() }),
    breakMeterReads: (fault = "status_500") => control("/control/faults", { fault, endpoint: METER_READ }),
    endFaults: () => control("/control/faults", undefined, "DELETE"),
    /** Every total that the newest agreement's meter has had, oldest first, with the time of its write. */
    async writes(feature = "tokens"): Promise<{ atMs: number; units: number }[]> {
      const query = `customer_agreement_id=${agreementIds.at(-1)}&feature_code=${feature}&all_cycles=true&page_size=500`;
      const { json: meter } = await (
        await machineCaller(emulator.url)
      )(`/api/v1/billing/meter_usage?${query}`);
      return meter.meter_usages
        .toReversed()
        .map((record: { meter_usage_timestamp: string; current_cycle_absolute_usage: number }) => ({
          atMs: Date.parse(record.meter_usage_timestamp),
          units: record.current_cycle_absolute_usage,
        }));
    },
    totals: async (feature?: string) => (await seller.writes(feature)).map(({ units }) => units),
    /** The last total of each period between these times. */
    async invoices(bordersMs: number[], feature?: string): Promise<number[]> {
      const writes = await seller.writes(feature);
      return bordersMs
        .slice(1)
        .map(
          (endMs, index) =>
            writes.findLast(({ atMs }) => atMs >= bordersMs[index]! && atMs < endMs)?.units ?? 0,
        );
    },
    /** The kinds of the open reviews, without the notice that this tenant sends no webhooks. */
    openReviews: async () =>
      (await rows<{ kind: string; status: string }>("reviews"))
        .filter(({ kind, status }) => status === "open" && kind !== "missed_webhooks")
        .map(({ kind }) => kind),
  };
  return seller;
}

export type Seller = Awaited<ReturnType<typeof openSeller>>;
