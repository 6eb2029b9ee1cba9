// The click mode of load.mjs. It clicks a short link, counts the clicks in the ledger, and then reports and reconciles
// them. Exits with 0 if every click was redirected, recorded once and billable (except those over the link's cap), and
// the meter matches. Exits with 1 otherwise, or if it is interrupted.
// With the Kinde emulator, passing `new` as the link's code creates a subscribed customer and checks the provider's
// meter. With a real Kinde tenant, `new` creates no billable customer, and checks the total stored in Holdfast instead.
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import {
  createApiClient,
  callOrThrow,
  openingRead,
  readOperatorKey,
  type ApiClient,
} from "../support/api-client.ts";
import { helpText, parseOptions, type Parsed, usageError } from "../support/cli.ts";
import {
  createClickClient,
  emptyClickTally,
  emptyRecordedClicks,
  type ClickTally,
  type Recorded,
} from "./follow-clicks.ts";
import { runInParallel } from "./jobs.ts";
import {
  newAccountProblems,
  describeMissingClicks,
  findClickRunProblems,
  formatClickReport,
  summarizeClickRun,
  type MeterResult,
} from "./clicks-result.ts";
import { progressBar } from "../support/progress.ts";
import { localServerUrl, runningDataDir } from "../support/server-options.ts";

type Options = Parsed<typeof OPTIONS> & { "data-dir": string };
type Follower = ReturnType<typeof createClickClient>;
type Target = { accountId: string; code: string; token: string; close(): Promise<void> };
type ReconciledMeter = {
  feature: string;
  cycle: string;
  ledgerUnits: number;
  sentUnits: number | null;
  meterUnits: number | null;
  isAtProvider: boolean;
  verdict: string;
  cause: string | null;
};

const EXIT_INTERRUPTED = 130;
const OPTIONS = {
  clicks: {
    type: "integer",
    minimum: 1,
    maximum: 1_000_000,
    default: 5000,
    help: "number of clicks to send",
  },
  concurrency: { type: "integer", minimum: 1, maximum: 1000, default: 100, help: "concurrent clicks" },
  url: { type: "url", help: "server URL (default: the server on --data-dir, or http://localhost:3000)" },
  "data-dir": {
    type: "string",
    help: "directory containing the operator key (default: .holdfast, or .holdfast-demo if the demo is running)",
  },
  "operator-key": { type: "string", help: "operator key; overrides --data-dir" },
  "api-key": {
    type: "string",
    help: "API key of the link's account (default: create one with the operator key)",
  },
  timeout: { type: "duration", default: 30_000, help: "timeout for each request" },
  "drain-timeout": {
    type: "duration",
    default: 60_000,
    help: "how long to wait for missing clicks once the ledger has stopped growing",
  },
  json: { type: "boolean", help: "print the result as JSON on the last line" },
} as const;

/** Passing this instead of a link's code creates a new account with its own link. */
const NEW = "new";
const NEW_TARGET = "https://example.com/";
const READ_AGAIN_FIRST_MS = 200;
const READ_AGAIN_MAX_MS = 2000;

/**
 * @param argv what follows the code
 */
export async function runClickLoadTest(code: string, argv: string[]): Promise<number> {
  const given = parseOptions(OPTIONS, argv);
  const options = { ...given, "data-dir": given["data-dir"] ?? runningDataDir(given.url) };
  if (options.help) {
    console.log(
      helpText("node scripts/load.mjs <code>|new [options]: verifies click counts under load", OPTIONS),
    );
    return 0;
  }
  if (options.timeout < 1) throw usageError("--timeout must be at least 1ms");
  const connections = Math.min(options.concurrency, options.clicks);
  const url = options.url ?? localServerUrl(options["data-dir"]);
  const client = createApiClient({ url, connections: 4, timeoutMs: options.timeout });
  const follower = createClickClient({ url, connections, timeoutMs: options.timeout });
  try {
    return await run(client, follower, code, options);
  } finally {
    client.close();
    follower.close();
  }
}

async function run(client: ApiClient, follower: Follower, code: string, options: Options): Promise<number> {
  const operatorKey = readOperatorKey({
    operatorKey: options["operator-key"],
    dataDir: options["data-dir"],
  });
  const runId = randomBytes(5).toString("hex");
  const target = await findTarget(client, operatorKey, code, options["api-key"], runId);
  const sending = new AbortController();
  // The first Ctrl-C stops sending clicks. The second skips the wait for the ledger, but still deletes the run's API
  // key.
  const onInterrupt = () => {
    if (!sending.signal.aborted) {
      sending.abort();
      return;
    }
    // Restore the default handler, so that another Ctrl-C exits even if the server does not respond.
    process.off("SIGINT", onInterrupt);
    void target.close().finally(() => process.exit(EXIT_INTERRUPTED));
  };
  process.on("SIGINT", onInterrupt);
  try {
    const cycles = new Set([await currentCycle(client, target.token)]);
    await follower.open(Math.min(options.concurrency, options.clicks));

    const tally = emptyClickTally();
    const startedAtMs = performance.now();
    await followAll(follower, tally, options, { code: target.code, runId, signal: sending.signal });
    sending.abort();
    const seconds = (performance.now() - startedAtMs) / 1000;

    // Read the cycle again, because a run can cross the end of a cycle.
    cycles.add(await currentCycle(client, target.token));
    const from = { cycles, token: target.token, runId };
    const recorded = await readBack(follower, from, tally, options["drain-timeout"]);
    const missing = [...tally.redirected].filter((number) => !recorded.numbers.has(number));
    const meter = await reportAndReconcile(client, operatorKey, target.accountId, cycles);

    const result = { ...summarizeClickRun(tally, recorded, missing, seconds), ...meter.result };
    console.log(formatClickReport(result));
    console.log(`refund the clicks: ${client.url}/ops/accounts/${target.accountId}?tab=links`);
    console.log(`check the meter:   ${client.url}/ops/reconciliation/${target.accountId}`);
    for (const error of tally.faults) console.error(`  failed: ${error}`);
    for (const name of describeMissingClicks(missing, runId)) console.error(`  missing: ${name}`);
    const hasBacklog = missing.length > 0 && (await follower.hasBacklog());
    const problems = findClickRunProblems(result, recorded, meter.causes, hasBacklog);
    // A new account has no other clicks, and its link has no cap, so its totals must be exact.
    if (code === NEW) problems.push(...newAccountProblems(result));
    if (tally.sent < options.clicks)
      problems.push(`interrupted after ${tally.sent} of ${options.clicks} clicks`);
    for (const problem of problems) console.error(`load: ${problem}`);
    if (options.json) console.log(JSON.stringify(result));
    return problems.length === 0 ? 0 : 1;
  } finally {
    process.off("SIGINT", onInterrupt);
    await target.close();
  }
}

/**
 * Returns the link to click, and an API key that can read its account. `close` deletes the key if this run created it.
 */
async function findTarget(
  client: ApiClient,
  operatorKey: string,
  code: string,
  apiKey: string | undefined,
  runId: string,
): Promise<Target> {
  const nothing = () => Promise.resolve();
  if (code !== NEW && apiKey !== undefined) {
    const { accountId } = await openingRead(client, "/usage", apiKey);
    return { accountId, code, token: apiKey, close: nothing };
  }
  const accountId =
    code === NEW ? await createAccount(client, operatorKey, runId) : await ownerOf(client, operatorKey, code);
  const keys = `/accounts/${accountId}/keys`;
  const { apiKey: made, secret: token } = await callOrThrow(client, {
    method: "POST",
    path: keys,
    token: operatorKey,
    body: { name: `load ${runId}` },
  });
  const close = async () => {
    await callOrThrow(client, { method: "DELETE", path: `${keys}/${made.id}`, token: operatorKey });
  };
  if (code !== NEW) return { accountId, code, token, close };
  const body = { target: NEW_TARGET, title: `load ${runId}` };
  const { link } = await callOrThrow(client, { method: "POST", path: "/links", token, body });
  console.log(`following /${link.code}, a link in a new test account`);
  return { accountId, code: link.code, token, close };
}

async function createAccount(client: ApiClient, operatorKey: string, runId: string): Promise<string> {
  const body = { name: `load ${runId}` };
  const asOperator = { method: "POST", token: operatorKey, body } as const;
  const { kindeUserId } = await callOrThrow(client, { ...asOperator, path: "/ops/emulator/users", body: {} });
  if (kindeUserId === null)
    return (await callOrThrow(client, { ...asOperator, path: "/accounts" })).account.id;
  const { serviceKey, secret: token } = await callOrThrow(client, { ...asOperator, path: "/service-keys" });
  try {
    const path = `/customers/load-${runId}`;
    await callOrThrow(client, { method: "PUT", path, token, body: { ...body, kindeUserId } });
    // Read the customer once, which loads its plan from the provider. The first click then already has a billing
    // agreement to be billed under.
    return (await openingRead(client, path, token)).customer.accountId;
  } finally {
    await callOrThrow(client, {
      method: "DELETE",
      path: `/service-keys/${serviceKey.id}`,
      token: operatorKey,
    });
  }
}

async function ownerOf(client: ApiClient, operatorKey: string, code: string): Promise<string> {
  const path = `/ops/links?code=${encodeURIComponent(code)}`;
  return (await openingRead(client, path, operatorKey)).accountId;
}

async function currentCycle(client: ApiClient, token: string): Promise<string> {
  const page = await openingRead(client, "/usage/entries?limit=1", token);
  return page.cycle.name;
}

/** Sends the clicks with a progress bar, and stops sending when `signal` aborts. */
async function followAll(
  follower: Follower,
  tally: ClickTally,
  options: Options,
  { code, runId, signal }: { code: string; runId: string; signal: AbortSignal },
): Promise<void> {
  const bar = progressBar(options.clicks);
  const work = async (index: number) => {
    await follower.follow(tally, { code, runId, number: index + 1 });
    bar.show(tally.sent, `redirected ${tally.redirected.size}`);
  };
  await runInParallel(options.clicks, options.concurrency, work, () => signal.aborted);
  bar.clear();
}

/**
 * Reads this run's clicks from the ledger. Clicks are recorded after their responses, so it polls until every
 * redirected click is there, or until none has arrived for `timeoutMs`.
 */
async function readBack(
  follower: Follower,
  { cycles, token, runId }: { cycles: ReadonlySet<string>; token: string; runId: string },
  tally: ClickTally,
  timeoutMs: number,
): Promise<Recorded> {
  let grown = { count: 0, atMs: performance.now() };
  for (let waitMs = READ_AGAIN_FIRST_MS; ; waitMs = Math.min(waitMs * 2, READ_AGAIN_MAX_MS)) {
    const recorded = emptyRecordedClicks();
    for (const cycle of cycles) await follower.readRows({ cycle, token, runId }, recorded);
    if ([...tally.redirected].every((number) => recorded.numbers.has(number))) return recorded;
    const count = recorded.numbers.size;
    if (count > grown.count) grown = { count, atMs: performance.now() };
    else if (performance.now() - grown.atMs >= timeoutMs) return recorded;
    await sleep(waitMs);
  }
}

/**
 * Reports and reconciles the account. It then sums the account's click meters in the run's cycles, of which there can
 * be several because a plan change adds a meter. In the result, `reported` is the total last sent to those meters. That
 * differs from the summary's `sent`, which counts this run's clicks.
 */
async function reportAndReconcile(
  client: ApiClient,
  operatorKey: string,
  accountId: string,
  cycles: ReadonlySet<string>,
): Promise<{ result: MeterResult; causes: string[] }> {
  const call = { method: "POST" as const, token: operatorKey, body: { accountId } };
  await callOrThrow(client, { ...call, path: "/ops/report" });
  const response: { meters: ReconciledMeter[] } = await callOrThrow(client, {
    ...call,
    path: "/ops/reconcile",
  });
  const meters = response.meters.filter(({ feature, cycle }) => feature === "clicks" && cycles.has(cycle));
  const sum = (name: "ledgerUnits" | "sentUnits" | "meterUnits") =>
    meters.reduce((total: number | null, meter) => {
      const units = meter[name];
      return total === null || units === null ? null : total + units;
    }, 0);
  const wrong = meters.filter(({ verdict }) => verdict !== "match");
  return {
    result: {
      ledger: sum("ledgerUnits"),
      reported: sum("sentUnits"),
      meter: sum("meterUnits"),
      isAtProvider: meters.some(({ isAtProvider }) => isAtProvider),
      verdict: wrong[0]?.verdict ?? (meters.length === 0 ? "no meter" : "match"),
    },
    causes: wrong.flatMap(({ cause }) => (cause === null ? [] : [cause])),
  };
}
