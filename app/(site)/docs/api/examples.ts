import type { Route } from "../../../../lib/server/api/route.ts";
import { DAY_MS } from "../../../../lib/shared/durations.ts";

/**
 * The reference's example requests. tests/lib/server/api/examples.test.ts runs each one in a shell, and can record the responses
 * in sample-responses.json. Keys and ids are shell variables.
 */

interface Example {
  readonly body?: object | string;
  readonly query?: string;
  /** The value of `{key}` or `{name}` in the path. */
  readonly name?: string;
}

const CUSTOMER = "acme";
const OWN_IDS: Readonly<Record<string, string>> = {
  externalId: CUSTOMER,
  feature: "domains",
  itemId: "example.com",
};
/**
 * Matches the paths of links, reminders and events. These resources belong to users who sign in, so their examples use
 * the user's API key instead of the service key.
 */
const OWN_KEY_PATH = /^\/(?:links|reminders|events)\b/;

/** The examples by operation id. Operations that need no body or parameter have no entry. */
const examplesAt = (nowMs: number): Readonly<Record<string, Example>> => ({
  startJob: { body: { key: "report-1", units: 4000, kind: "report" } },
  previewJob: { body: { units: 4000 } },
  chargeStep: { body: { step: 1, units: 1200, fence: 1 } },
  renewLease: { body: { fence: 1 } },
  extendHold: { body: { units: 1000, fence: 1 } },
  createJobKey: { body: { keepForMs: 3_600_000 } },
  settleJob: {
    body: {
      outcome: "completed",
      fence: 1,
      model: { name: "llama3.2", tokens: { input: 900, output: 300 }, cost: "0.0012" },
    },
  },
  getAccountSummary: { query: "groupBy=model" },
  recordUsageEvents: { body: { events: [{ key: "image-1", feature: "images", units: 2 }] } },
  refundUsage: { body: { eventKey: "image-1" } },
  putCustomer: { body: { name: "Acme", email: "billing@example.com", plan: "pro" } },
  getOrCreateCustomer: { body: { name: "Acme", plan: "pro" } },
  createCustomerKey: { body: { name: "Chat client" } },
  putGrant: { body: { feature: "tokens", units: 50_000 } },
  putAdjustment: {
    name: "setup-1",
    body: { amount: "99.00", currency: "USD", reason: "Setup fee" },
  },
  createPortalSession: { body: { expiresInSeconds: 900, allowPurchases: true } },
  updateHostedPage: { body: { name: "Example AI", breakdownBy: "kind" } },
  createPortalPurchase: { body: { offerId: "$OFFER_ID", key: "order-1" } },
  updatePlan: { body: { limits: { images: 1000 } } },
  putKind: { name: "thumbnail", body: { name: "Thumbnails", feature: "tokens", units: 40 } },
  deleteKind: { name: "thumbnail" },
  putFeature: { name: "images", body: { name: "Images" } },
  deleteFeature: { name: "videos" },
  putPlan: {
    body: {
      name: "Pro",
      limits: { tokens: 1_000_000, images: 500 },
      flags: { sso: true },
      currency: "USD",
      prices: { tokens: "0.000002", images: "0.04" },
    },
  },
  pushPriceList: {
    body: {
      plans: { starter: { name: "Starter", limits: { images: 100 } } },
      dryRun: true,
    },
  },
  createCheckoutSession: { body: { plan: "pro", successUrl: "https://example.com/billing" } },
  attach: { body: { plan: "pro", successUrl: "https://example.com/billing" } },
  editSubscription: { body: { plan: "pro" } },
  updateSubscription: { body: { plan: "pro" } },
  endSubscription: { body: { dryRun: true } },
  createBillingPortalSession: { body: { returnUrl: "https://example.com/billing" } },
  putPack: { body: { feature: "tokens", units: 500_000, amount: "10", currency: "USD" } },
  createOperatorKey: { body: { name: "Prometheus", role: "read_only" } },
  createServiceKey: { body: { name: "Production backend" } },
  putModel: { body: { protocol: "openai", baseUrl: "http://localhost:11434/v1", maxOutputTokens: 400 } },
  createWebhookEndpoint: { body: { url: "$WEBHOOK_URL" } },
  rotateWebhookSecret: { body: { expirePrevious: false } },
  updateWebhookEndpoint: { body: { thresholds: [50, 80, 100] } },
  createLink: { body: { target: "https://example.com/pricing", code: "pricing-page" } },
  updateLink: { body: { title: "Pricing" } },
  importLinks: { body: "code,target\nlaunch,https://example.com/launch" },
  searchLinks: { query: "query=example.com/pricing" },
  blockLink: { body: { reason: "Phishing" } },
  blockAccountLinks: { body: { reason: "Repeated phishing" } },
  findLink: { query: "code=pricing-page" },
  createReminder: { body: { key: "renewal", text: "Renew the domain", dueAtMs: nowMs + DAY_MS } },
  createAccount: { body: { name: "Demo", limitUnits: 50_000 } },
  setRate: { body: { jobsPerMinute: 60 } },
  setLimit: { body: { limitUnits: 80_000 } },
  postLimit: { body: { limitUnits: 80_000 } },
  createApiKey: { body: { name: "Worker" } },
  decideReview: { body: { decision: "write_off", note: "Goodwill" } },
  listEvidence: { query: "accountId=$ACCOUNT_ID" },
  setSettings: { body: { overdueBlockDays: 7 } },
  recordArchive: { body: { dayMs: Date.UTC(2026, 9, 10), sha256: "$FILE_HASH", lines: 1 } },
  deleteArchivedRows: {
    body: { dayMs: Date.UTC(2026, 9, 10), sha256: "$FILE_HASH", offset: 0, lines: ["$LINE"] },
  },
  settleOverdue: { body: { note: "Paid by bank transfer" } },
});

/** The default value of `{key}` or `{name}`, by the first segment of the path. */
const NAMES: Readonly<Record<string, string>> = {
  plans: "pro",
  packs: "small",
  models: "llama3.2",
  customers: "payment_1",
};

function keyVariable({ auth, path }: Route): string | null {
  if (auth === "none") return null;
  if (auth === "portal") return "PORTAL_TOKEN";
  if (auth === "operator") return "OPERATOR_KEY";
  return auth === "account" && OWN_KEY_PATH.test(path) ? "API_KEY" : "HOLDFAST_API_KEY";
}

/** A curl command for the operation. `apiUrl` ends with `/api/v1`. */
export function exampleCommand(route: Route, apiUrl: string, nowMs: number): string {
  const {
    body,
    query,
    name = NAMES[route.path.split("/")[1] ?? ""],
  } = examplesAt(nowMs)[route.operationId] ?? {};
  const path = route.path.replaceAll(/\{(\w+)\}/g, (_match, parameter: string) => {
    if (Object.hasOwn(OWN_IDS, parameter)) return `${OWN_IDS[parameter]}`;
    return /^(?:key|name)$/.test(parameter) ? `${name}` : `$${parameter.replace(/Id$/, "_ID").toUpperCase()}`;
  });
  const url = query === undefined ? apiUrl + path : `"${apiUrl}${path}?${query}"`;
  const key = keyVariable(route);
  const lines = [`curl -s ${route.method === "GET" ? "" : `-X ${route.method} `}${url}`];
  if (key !== null) lines.push(`-H "authorization: Bearer $${key}"`);
  if (route.auth === "account" && key === "HOLDFAST_API_KEY")
    lines.push(`-H "holdfast-customer: ${CUSTOMER}"`);
  if (body !== undefined) {
    const text = typeof body === "string" ? body : JSON.stringify(body).replaceAll(/\$[A-Z_]+/g, `'"$&"'`);
    lines.push(`-H "content-type: ${route.fileType ?? "application/json"}"`, `-d '${text}'`);
  }
  return lines.join(" \\\n  ");
}
