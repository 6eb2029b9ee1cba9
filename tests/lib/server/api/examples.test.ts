/** @module-tag slow */
// After changing a response, record the API reference's samples again:
// HOLDFAST_TEST_RECORD=1 npx vitest run tests/lib/server/api/examples.test.ts
import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { exampleCommand } from "../../../../app/(site)/docs/api/examples.ts";
import { systemHost } from "../../../../lib/local-convex/host.ts";
import { scope } from "../../../../lib/server/api/response-schemas.ts";
import { handleApi, routes } from "../../../../lib/server/api/router.ts";
import { hashApiKey } from "../../../../lib/server/auth/api-keys.ts";
import { createRequestListener } from "../../../../lib/server/http/fast-path.ts";
import { DAY_MS } from "../../../../lib/shared/durations.ts";
import { SERVER_SECRET } from "../../../helpers/backend.ts";
import { dashboardHelpers } from "../../../helpers/dashboard.ts";
import { customerEvent, deliverToInbox } from "../../../helpers/inbox.ts";
import { PRODUCT_OPERATOR_KEY, openProduct, openReceiver } from "../../../helpers/product.ts";
import { StripeEmulator } from "../../../../lib/emulators/stripe/emulator.ts";
import { STRIPE_ENV } from "../../../helpers/stripe.ts";

const SAMPLES_FILE = "app/(site)/docs/api/sample-responses.json";

/** Operations that run first, because other examples need what they create. Deletions run last. */
const FIRST = ["putFeature", "putPlan", "putCustomer", "createWebhookEndpoint", "createAccount"];
const LAST = [
  "deleteCustomer",
  "deletePlan",
  "readArchiveLines",
  "recordArchive",
  "deleteArchivedRows",
  "listArchives",
];
/** Operations that are skipped because they need the Kinde emulator's process. tests/system covers them. */
const NOT_RUN = new Set(["createEmulatorUser"]);

function rank({ operationId, method, tag }: (typeof routes)[number]) {
  // Run the Stripe operations after the ordinary ones, because a subscription restarts the customer's cycle.
  if (tag === "Stripe" && method !== "DELETE") return operationId === "syncPlanToStripe" ? 0.4 : 0.5;
  if (operationId === "listPortalOffers" || operationId === "createPortalPurchase") return 0.45;
  if (
    ["listPortalInvoices", "getPortalPayments", "createPortalBillingSession", "stopPortalAutoTopUp"].includes(
      operationId,
    )
  )
    return 0.6;
  if (operationId.endsWith("PortalSubscription")) return 0.7;
  // A refund of clicks needs a link.
  if (operationId === "refundClicks" || operationId === "getRefund") return 0.1;
  // Unblock before the deletions run, because a blocked link cannot be deleted.
  if (operationId.startsWith("unblock")) return 0;
  if (FIRST.includes(operationId)) return FIRST.indexOf(operationId) - FIRST.length;
  return LAST.includes(operationId) ? 2 + LAST.indexOf(operationId) : Number(method === "DELETE");
}

/** Returns a value's field names at every depth. A list is represented by its first item. */
function fieldsOf(value: unknown): unknown {
  if (Array.isArray(value)) return value.slice(0, 1).map(fieldsOf);
  if (typeof value !== "object" || value === null) return null;
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, fieldsOf(each)]));
}

/** Turns a response into a sample: shortens lists to one item, and replaces this run's secrets and addresses. */
function asSample(text: string) {
  const masked = text
    .replaceAll(/(hf_[a-z]+_|whsec_)[\w+/=-]{20,}/g, "$1SECRET")
    .replaceAll(/http:\/\/127\.0\.0\.1:\d+/g, "https://example.com");
  const isListOfObjects = (value: unknown) =>
    Array.isArray(value) && (typeof value[0] === "object" || String(value[0]).startsWith("{"));
  return JSON.parse(masked, (_name, value) => (isListOfObjects(value) ? value.slice(0, 1) : value));
}

test("every example of the API reference succeeds, and its sample has the fields of the response", async () => {
  const stripe = new StripeEmulator(() => backend.nowMs());
  const { backend, deps, client, operator, service, secret } = await openProduct({
    env: { ...STRIPE_ENV, HOLDFAST_STRIPE_WEBHOOK_SECRET: "whsec_examples" },
    host: { ...systemHost, fetch: stripe.fetch },
  });
  const handle = (request: Parameters<typeof handleApi>[0]) => handleApi(request, deps);
  const server = createServer(
    createRequestListener({ routes: [{ matches: () => true, handle }], siteUrl: undefined, headers: {} }),
  );
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void server.close());
  const apiUrl = `http://127.0.0.1:${(server.address() as AddressInfo).port}/api/v1`;

  const signedIn = { kindeUserId: "kp_a", customerId: "customer_a", email: "user@example.com" };
  const signedInId = await backend.mutation<string>("signIn:link", signedIn);
  await deliverToInbox(
    backend,
    customerEvent("invoice_overdue", "event_1", new Date(backend.nowMs()).toISOString()),
  );
  await backend.advanceMs(0);
  const variables: Record<string, string> = {
    OPERATOR_KEY: PRODUCT_OPERATOR_KEY,
    HOLDFAST_API_KEY: secret,
    API_KEY: (await operator(`POST /accounts/${signedInId}/keys`, { scopes: scope.options })).secret,
    WEBHOOK_URL: (await openReceiver()).url,
  };
  const acme = client(secret, "acme");
  // oxlint-disable-next-line typescript/no-explicit-any -- each operation has its own response
  const responses: Record<string, any> = {};
  const keyOf = (operation: string) => () => ({
    KEY_ID: (responses[operation].apiKey ?? responses[operation].serviceKey).id,
  });
  /** For each operation, a function that returns the ids that its example needs. The ids stay set for later examples. */
  const before: Record<string, () => object | Promise<object>> = {
    getJob: () => ({ JOB_ID: responses["startJob"].job.id }),
    createJobKey: async () => ({ JOB_ID: (await acme("POST /jobs", { key: "agent-1", units: 50 })).job.id }),
    async killRunner() {
      await acme(`POST /jobs/${responses["createJobKey"].job.id}/settle`, { outcome: "completed" });
      const runner = { steps: 5, stepUnits: 1, stepMs: 30_000, endAs: "completed" };
      return { JOB_ID: (await acme("POST /jobs", { key: "report-2", units: 50, runner })).job.id };
    },
    getAccountSummary: () => ({ ACCOUNT_ID: responses["putCustomer"].customer.accountId }),
    getAccountStatement: () => ({ ACCOUNT_ID: responses["putCustomer"].customer.accountId }),
    async getEntitlements() {
      await operator("PUT /features/videos", { name: "Videos" });
      await operator("PUT /features/domains", { kind: "quantity" });
      await operator("PATCH /plans/pro", { limits: { domains: 10 } });
      return {};
    },
    editSubscription: () => ({
      SUBSCRIPTION_ID: stripe.complete(responses["createCheckoutSession"].id).id,
    }),
    listInvoices: () =>
      backend.advanceMs(0).then(() => ({ ACCOUNT_ID: responses["putCustomer"].customer.accountId })),
    rotateCustomerKey: keyOf("createCustomerKey"),
    revokeCustomerKey: keyOf("rotateCustomerKey"),
    getPortalUsage: () => ({ PORTAL_TOKEN: new URL(responses["createPortalSession"].url).hash.slice(1) }),
    async listPortalOffers() {
      await operator("PUT /packs/starter", { units: 500_000, amount: "10", currency: "USD" });
      await operator("PUT /plans/starter", {
        name: "Starter",
        limits: { tokens: 1_000_000 },
        currency: "USD",
        fee: { amount: "20" },
      });
      await operator("POST /plans/starter/stripe-sync");
      await dashboardHelpers(backend).sell({ plans: ["starter"], packs: ["starter"] });
      await service("PUT /customers/initech", {});
      const { url } = await service("POST /customers/initech/portal-sessions", { allowPurchases: true });
      return { PORTAL_TOKEN: new URL(url).hash.slice(1) };
    },
    createPortalPurchase: () => ({ OFFER_ID: responses["listPortalOffers"].packs[0].id }),
    async listPortalInvoices() {
      const { url } = await service("POST /customers/acme/portal-sessions", { allowBilling: true });
      return { PORTAL_TOKEN: new URL(url).hash.slice(1) };
    },
    rotateServiceKey: keyOf("createServiceKey"),
    revokeServiceKey: keyOf("rotateServiceKey"),
    revokeOperatorKey: () => ({ KEY_ID: responses["createOperatorKey"].operatorKey.id }),
    async putModel() {
      await acme("POST /usage/events", { events: [{ key: "image-2", feature: "images", units: 400 }] });
      await backend.advanceMs(0);
      return { ENDPOINT_ID: responses["createWebhookEndpoint"].endpoint.id };
    },
    replayWebhookDelivery: () => ({ DELIVERY_ID: responses["listWebhookDeliveries"].deliveries[0].id }),
    getLink: () => ({ LINK_ID: responses["createLink"].link.id }),
    getRefund: () => ({ REFUND_ID: responses["refundClicks"].progress.id }),
    listAccountLinks: () => ({ ACCOUNT_ID: signedInId }),
    getEntry: () => ({ ENTRY_ID: responses["listEntries"].entries[0].id }),
    cancelReminder: () => ({ REMINDER_ID: responses["createReminder"].reminder.id }),
    replayEvent: () => ({ EVENT_ID: responses["listEvents"].events[0].id }),
    getEvent: () => backend.advanceMs(0).then(() => ({})),
    getAccount: () => ({ ACCOUNT_ID: responses["createAccount"].account.id }),
    rotateApiKey: keyOf("createApiKey"),
    revokeApiKey: () => ({ ...keyOf("rotateApiKey")(), ACCOUNT_ID: responses["createAccount"].account.id }),
    removeLimit: () => ({ ACCOUNT_ID: responses["createAccount"].account.id }),
    async getRun() {
      const { run } = await operator("POST /ops/audit", {}, { prefer: "respond-async" });
      await backend.advanceMs(0);
      return { RUN_ID: run.id };
    },
    async listReviews() {
      const atMs = backend.nowMs() - 35 * DAY_MS;
      const cycleAnchor = new Date(atMs - DAY_MS).toISOString();
      await service("PUT /customers/globex", { limits: { tokens: 1000 }, cycleAnchor });
      await service("POST /usage/events", { events: [{ key: "late", customer: "globex", units: 5, atMs }] });
      await operator("POST /ops/report");
      return {};
    },
    decideReview: () => ({ REVIEW_ID: responses["listReviews"].reviews[0].id }),
    deleteCustomer: () =>
      acme(`POST /jobs/${variables["JOB_ID"]}/settle`, { outcome: "cancelled" }).then(() => ({})),
    async readArchiveLines() {
      backend.clock.setMs(backend.nowMs() + 41 * DAY_MS);
      await backend.engine.settled();
      return { FILE_HASH: "5e".repeat(32) };
    },
    deleteArchivedRows: () => ({ LINE: JSON.stringify(responses["readArchiveLines"].lines[0]).slice(1, -1) }),
    settleOverdue: () => ({ ACCOUNT_ID: signedInId }),
  };

  const samples: Record<string, unknown> = {};
  for (const route of routes.toSorted((a, b) => rank(a) - rank(b))) {
    const { operationId, responses: answers } = route;
    if (NOT_RUN.has(operationId)) continue;
    Object.assign(variables, await before[operationId]?.());
    const command = `${exampleCommand(route, apiUrl, backend.nowMs())} -w '%{http_code}'`;
    const env = { PATH: process.env.PATH, NODE_ENV: process.env.NODE_ENV, ...variables };
    const { stdout } = await promisify(execFile)("sh", ["-uc", command], { env, maxBuffer: 2 ** 24 });
    const [text, status] = [stdout.slice(0, -3), Number(stdout.slice(-3))];
    expect(answers[status], `${command}\n${stdout.slice(0, 600)}`).toBeDefined();
    if (answers[status]?.schema === undefined) continue;
    responses[operationId] = JSON.parse(text);
    expect(
      answers[status].schema.safeParse(responses[operationId]).error,
      `schema of ${operationId}`,
    ).toBeUndefined();
    const hidden = [SERVER_SECRET, ...[PRODUCT_OPERATOR_KEY, secret, variables["API_KEY"]!].map(hashApiKey)];
    expect(
      hidden.filter((each) => text.includes(each)),
      `secrets in ${operationId}`,
    ).toEqual([]);
    samples[operationId] = asSample(text);
  }

  if (process.env["HOLDFAST_TEST_RECORD"] === "1") {
    const lines = Object.entries(samples).map(([id, sample]) => `"${id}": ${JSON.stringify(sample)}`);
    writeFileSync(SAMPLES_FILE, `{\n${lines.join(",\n")}\n}\n`);
  }
  expect(fieldsOf(JSON.parse(readFileSync(SAMPLES_FILE, "utf8")))).toEqual(fieldsOf(samples));
}, 120_000);
