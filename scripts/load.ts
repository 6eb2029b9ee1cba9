// Verifies a usage limit under load, by running real jobs over HTTP on a new account and then reading its usage:
//   node scripts/load.mjs --jobs 120 --estimate 1000 --limit 100000 --concurrency 50
// If the first argument is a short link's code, it clicks that link instead:
//   node scripts/load.mjs <code> --clicks 5000
// Exits with 0 if the started, refused and spent totals are as expected, nothing is still held and no request failed.
// Exits with 1 otherwise, including when it is interrupted or finds no server, and with 2 for invalid options.
import { randomBytes } from "node:crypto";
import { helpText, parseOptions, type Parsed, runMain, usageError } from "./support/cli.ts";
import {
  expectedNewAccountTotals,
  findJobRunProblems,
  formatJobReport,
  summarizeJobRun,
  type Expected,
  type Usage,
} from "./load/jobs-result.ts";
import { progressBar } from "./support/progress.ts";
import {
  createApiClient,
  callOrThrow,
  openingRead,
  readOperatorKey,
  type ApiClient,
} from "./support/api-client.ts";
import { localServerUrl, runningDataDir } from "./support/server-options.ts";
import { runClickLoadTest } from "./load/clicks.ts";
import { emptyTally, runInParallel, runJob, type Tally } from "./load/jobs.ts";

type Options = Parsed<typeof OPTIONS> & { "data-dir": string };

const OPTIONS = {
  jobs: { type: "integer", minimum: 1, maximum: 1_000_000, default: 120, help: "number of jobs to attempt" },
  estimate: { type: "integer", minimum: 1, default: 1000, help: "units each job holds and spends" },
  limit: { type: "integer", default: 100_000, help: "limit of the new test account, in units" },
  concurrency: { type: "integer", minimum: 1, maximum: 1000, default: 50, help: "concurrent jobs" },
  charges: { type: "integer", minimum: 1, maximum: 1000, default: 3, help: "charges per job" },
  url: { type: "url", help: "server URL (default: the server on --data-dir, or http://localhost:3000)" },
  "data-dir": {
    type: "string",
    help: "directory containing the operator key (default: .holdfast, or .holdfast-demo if the demo is running)",
  },
  "operator-key": { type: "string", help: "operator key; overrides --data-dir" },
  "api-key": { type: "string", help: "use this key's account and limit instead of a new account" },
  timeout: { type: "duration", default: 30_000, help: "timeout for each request" },
  "retry-seconds": {
    type: "integer",
    maximum: 3600,
    default: 0,
    help: "seconds to keep retrying after a connection error, 408, 502, 503 or 504",
  },
  json: { type: "boolean", help: "print the result as JSON on the last line" },
} as const;

/** An account's default rate limit, in new jobs per minute. */
const JOBS_PER_MINUTE_DEFAULT = 120;

async function main(argv: string[]): Promise<number> {
  const [code, ...rest] = argv;
  if (code !== undefined && !code.startsWith("-")) return runClickLoadTest(code, rest);
  const given = parseOptions(OPTIONS, argv);
  const options = { ...given, "data-dir": given["data-dir"] ?? runningDataDir(given.url) };
  if (options.help) {
    console.log(helpText("node scripts/load.mjs [options]: verifies a usage limit under load", OPTIONS));
    console.log(
      "\nnode scripts/load.mjs <code>|new [options]: verifies click counts (add --help after the code for options)",
    );
    return 0;
  }
  if (options.timeout < 1) throw usageError("--timeout must be at least 1ms");
  const client = createApiClient({
    url: options.url ?? localServerUrl(options["data-dir"]),
    connections: options.concurrency,
    timeoutMs: options.timeout,
    retrySeconds: options["retry-seconds"],
  });
  try {
    return await run(client, options);
  } finally {
    client.close();
  }
}

async function run(client: ApiClient, options: Options): Promise<number> {
  const runId = randomBytes(5).toString("hex");
  const token = await prepare(client, options, runId);
  const readFirst: () => Promise<Usage> = () =>
    openingRead(client, "/usage", token, options["retry-seconds"]);
  const before = await readFirst();
  await openConnections(readFirst, Math.min(options.concurrency, options.jobs));

  const tally = emptyTally();
  const requestsBefore = client.requests;
  const startedAtMs = performance.now();
  const done = await runJobs(client, options, token, runId, tally);
  const seconds = (performance.now() - startedAtMs) / 1000;
  const requests = client.requests - requestsBefore;

  const after = await readUsage(client, token);
  const result = summarizeJobRun(tally, before, after, seconds, requests);
  console.log(formatJobReport(result));
  for (const error of tally.faults) console.error(`  failed: ${error}`);
  const problems = findJobRunProblems(result, after, expectedTotals(options, done, tally));
  if (done < options.jobs) problems.push(`interrupted after ${done} of ${options.jobs} jobs`);
  for (const problem of problems) console.error(`load: ${problem}`);
  if (options.json) console.log(JSON.stringify(result));
  return problems.length === 0 ? 0 : 1;
}

/**
 * Chooses or creates the account for the run. No warm-up is needed, because the server warms itself up when it starts
 * (scripts/stack/warm-up.ts).
 * @returns the API key
 */
async function prepare(client: ApiClient, options: Options, runId: string): Promise<string> {
  const existing = options["api-key"];
  if (existing !== undefined) {
    console.log("using an existing account: its usage and rate limits apply, and --limit is ignored");
    return existing;
  }
  const { started, refused, spent } = expectedNewAccountTotals(options);
  console.log(`expecting ${started} started, ${refused} refused, ${spent} spent`);
  const jobsPerMinute = options.jobs > JOBS_PER_MINUTE_DEFAULT ? options.jobs : undefined;
  if (jobsPerMinute !== undefined) {
    console.log(
      `raised the test account's rate limit to ${jobsPerMinute} jobs per minute (default ${JOBS_PER_MINUTE_DEFAULT})`,
    );
  }
  const operatorKey = readOperatorKey({
    operatorKey: options["operator-key"],
    dataDir: options["data-dir"],
  });
  return createAccount(client, operatorKey, `load ${runId}`, options.limit, jobsPerMinute);
}

/**
 * Opens every connection with a read before timing starts, because real workers keep theirs open. A Node server accepts
 * one new connection per event loop turn, so opening 50 at once would measure that delay instead of the gate.
 */
async function openConnections(read: () => Promise<unknown>, count: number): Promise<void> {
  await Promise.all(Array.from({ length: count }, read));
}

/** Returns an API key of the new account. */
async function createAccount(
  client: ApiClient,
  operatorKey: string,
  name: string,
  limitUnits: number,
  jobsPerMinute: number | undefined,
): Promise<string> {
  const body = { name, limitUnits, jobsPerMinute, muteWebhooks: true, isLoadTest: true };
  const { account } = await callOrThrow(client, {
    method: "POST",
    path: "/accounts",
    token: operatorKey,
    body,
  });
  const keys = `/accounts/${account.id}/keys`;
  const { secret } = await callOrThrow(client, {
    method: "POST",
    path: keys,
    token: operatorKey,
    body: { name: "load" },
  });
  return secret;
}

/**
 * Returns the expected totals for the jobs that were attempted. For an existing account, the number of admitted jobs is
 * unpredictable, so only the units that they spend are checked.
 */
function expectedTotals(
  { estimate, limit, "api-key": existing }: Options,
  jobs: number,
  { started }: Tally,
): Partial<Expected> {
  return existing === undefined
    ? expectedNewAccountTotals({ jobs, estimate, limit })
    : { spent: started * estimate };
}

/**
 * Runs the jobs with a progress bar. The first Ctrl-C starts no further jobs and lets the running ones end.
 * @returns how many were tried
 */
async function runJobs(
  client: ApiClient,
  options: Options,
  token: string,
  runId: string,
  tally: Tally,
): Promise<number> {
  let interrupted = false;
  const onInterrupt = () => {
    interrupted = true;
  };
  process.once("SIGINT", onInterrupt);
  const bar = progressBar(options.jobs);
  let done = 0;
  const work = async (index: number) => {
    const { estimate, charges } = options;
    await runJob(client, tally, { token, key: `load-${runId}-${index + 1}`, estimate, charges });
    bar.show(++done, `started ${tally.started}, refused ${tally.refused}, failed ${tally.failed}`);
  };
  await runInParallel(options.jobs, options.concurrency, work, () => interrupted);
  bar.clear();
  process.removeListener("SIGINT", onInterrupt);
  return done;
}

function readUsage(client: ApiClient, token: string): Promise<Usage> {
  return callOrThrow(client, { method: "GET", path: "/usage", token });
}

await runMain("load", main);
