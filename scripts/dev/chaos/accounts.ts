// Creates a run's accounts: several for the provider's customers, which the provider's webhooks create, and one that an
// operator creates.
import { setTimeout as sleep } from "node:timers/promises";
import { type ApiClient, createApiClient, callOrThrow } from "../../support/api-client.ts";
import { CliError } from "../../support/cli.ts";
import type { Customer } from "./client.ts";
import { callEmulatorControl } from "./launch.ts";
import type { ChaosStack } from "./stack.ts";

/** The plan with the largest limit, so that a run reaches the limit late or never. */
const PLAN_KEY = "customer_pro_plan";
const JOBS_PER_MINUTE = 100_000;
/** The limit of the operator-created account. It is small, so that jobs are soon refused. */
const FIXED_LIMIT_UNITS = 2_000;
const CUSTOMERS = 2;
/** A customer that changes plans but has no usage, and so tests only billing events. */
const CHANGING_EMAIL = "changing@example.com";
const ACCOUNT_TIMEOUT_MS = 60_000;
const POLL_INTERVAL_MS = 200;

export interface ChaosAccounts {
  /** The customers that run jobs and have a short link. */
  readonly customers: readonly Customer[];
  /** Every user at the provider. The load triggers billing events for them. */
  readonly userIds: readonly string[];
  readonly changingUserId: string;
}

export async function createChaosAccounts(stack: ChaosStack): Promise<ChaosAccounts> {
  const client = createApiClient({ url: stack.url, connections: 2, timeoutMs: 30_000, retrySeconds: 30 });
  try {
    const customers: Customer[] = [];
    for (let number = 1; number <= CUSTOMERS; number++) {
      const email = `customer-${number}@example.com`;
      const userId = await addUser(stack, email);
      customers.push(
        await setUpCustomer(
          stack,
          client,
          await waitForAccount(stack.secrets.operatorKey, client, email),
          userId,
        ),
      );
    }
    const body = { name: "opened by an operator", limitUnits: FIXED_LIMIT_UNITS };
    const { account } = await callOrThrow(client, post("/accounts", stack.secrets.operatorKey, body));
    customers.push(await setUpCustomer(stack, client, String(account.id), null));
    const changingUserId = await addUser(stack, CHANGING_EMAIL);
    await waitForAccount(stack.secrets.operatorKey, client, CHANGING_EMAIL);
    const userIds = customers.flatMap(({ userId }) => userId ?? []);
    return { customers, userIds: [...userIds, changingUserId], changingUserId };
  } finally {
    client.close();
  }
}

function post(path: string, token: string, body: object) {
  return { method: "POST" as const, path, token, body };
}

async function addUser(stack: ChaosStack, email: string): Promise<string> {
  const body = { givenName: "Ada", familyName: "Lovelace", email, planKey: PLAN_KEY };
  const { user } = (await callEmulatorControl(stack, "/users", body)) as { user: { id: string } };
  return user.id;
}

/** Waits for the provider's webhooks to create the account with this email, and returns its ID. */
async function waitForAccount(token: string, client: ApiClient, email: string): Promise<string> {
  const deadlineMs = performance.now() + ACCOUNT_TIMEOUT_MS;
  while (performance.now() < deadlineMs) {
    const page = await callOrThrow(client, { method: "GET", path: "/accounts?limit=100", token });
    const accounts = page.accounts as readonly { id: string; email: string | null }[];
    const found = accounts.find((account) => account.email === email);
    if (found !== undefined) return found.id;
    await sleep(POLL_INTERVAL_MS);
  }
  throw new CliError(`no webhook created an account for ${email} within a minute`);
}

/** Gives an account an API key, a short link, and a rate limit that the load never reaches. */
async function setUpCustomer(
  { url, secrets }: ChaosStack,
  client: ApiClient,
  accountId: string,
  userId: string | null,
): Promise<Customer> {
  const { operatorKey } = secrets;
  const rate = await fetch(`${url}/api/v1/accounts/${accountId}`, {
    method: "PATCH",
    headers: { authorization: `Bearer ${operatorKey}`, "content-type": "application/json" },
    body: JSON.stringify({ jobsPerMinute: JOBS_PER_MINUTE }),
  });
  if (!rate.ok) throw new CliError(`failed to set an account's rate limit (${rate.status})`);
  const { secret } = await callOrThrow(client, post(`/accounts/${accountId}/keys`, operatorKey, {}));
  const token = String(secret);
  const { link } = await callOrThrow(client, post("/links", token, { target: "https://example.com/" }));
  return { accountId, token, linkUrl: `${url}/${String(link.code)}`, userId };
}
