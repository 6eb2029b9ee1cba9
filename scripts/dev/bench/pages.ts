// `npm run bench:pages`: the CPU time that an anonymous request takes from the thread that also serves the gateway.
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { SECOND_MS } from "../../../lib/shared/durations.ts";
import { CliError, runCommand } from "../../support/cli.ts";
import { ROOT } from "../../support/root.ts";
import { startTempStack } from "../../support/temp/stack.ts";

const OPTIONS = {
  rounds: { type: "integer", minimum: 1, maximum: 100, default: 7, help: "measured requests per path" },
  "flood-seconds": {
    type: "integer",
    minimum: 1,
    maximum: 600,
    help: "instead, flood each kind of path from one client for this long, and print the share of a core",
  },
} as const;
const WARM_UP_ROUNDS = 3;
const SEARCHES = [
  "limit",
  "the con res pro and for sta zzz",
  "a b c d e f g h i l m n o p r s t u w zz",
  "s ".repeat(50),
  "reconciliation".repeat(7),
];
const GUIDES = readdirSync(join(ROOT, "docs")).filter((file) => file.endsWith(".md"));
const PATHS = [
  ..."/ /docs /docs/api /docs/errors /docs/sdk.md /docs/missing /not/found /missing /llms.txt".split(" "),
  ..."/ops /ops/sign-in /billing/usage /icon.svg /api/missing /api/health /api/v1/openapi.json".split(" "),
  ...GUIDES.map((file) => `/docs/${file.slice(0, -".md".length)}`),
  ...SEARCHES.map((q) => `/docs/search?${new URLSearchParams({ q })}`),
];

/**
 * The paths to flood. Rate limits charge paths different amounts, so the list has the slowest path for each amount,
 * plus the other routes that need no key.
 */
const FLOODED = "/docs/api /docs/sdk /not/found /api/v1/openapi.json /api/health /missing".split(" ");
const FLOOD_PER_SECOND = 50;
/**
 * The maximum number of requests to send while using up a rate limit's burst allowance. It is larger than every
 * allowance, so it is reached only on a path without a rate limit.
 */
const BURST_REQUESTS_MAX = 3_000;

const readProc = (pid: number | string, file: string, thread = pid): string =>
  readFileSync(`/proc/${pid}/task/${thread}/${file}`, "utf8");
const cpuMs = (pid: string, thread = pid): number =>
  Number.parseInt(readProc(pid, "schedstat", thread), 10) / 1e6;

await runCommand(
  "bench:pages",
  "npm run bench:pages: measures the CPU time of public pages.",
  OPTIONS,
  async ({ rounds, "flood-seconds": floodSeconds }) => {
    if (process.platform !== "linux") throw new CliError("this benchmark reads /proc, so it needs Linux");
    const dataDir = mkdtempSync(join(tmpdir(), "holdfast-pages-"));
    const stack = await startTempStack(dataDir, {
      more: ["--standalone"],
      env: { HOLDFAST_TRUSTED_PROXIES: "1" },
    });
    try {
      const children = readProc(stack.pid, "children").trim().split(" ");
      const web = children.find((pid) => readProc(pid, "cmdline").includes("--hostname"))!;
      const siteUrl = stack.url.replace("127.0.0.1", "localhost");
      if (floodSeconds === undefined) await measurePages(siteUrl, web, rounds);
      else for (const index of FLOODED.keys()) await flood(siteUrl, web, index, floodSeconds);
      return 0;
    } finally {
      await stack.stop();
      rmSync(dataDir, { recursive: true });
    }
  },
);

/**
 * Requests `url` from a forwarded address numbered `client`. Each path uses its own number, so that requests for one
 * path do not use up the rate limit of another.
 */
async function get(url: URL, client: number): Promise<{ status: number; bytes: number }> {
  const response = await fetch(url, {
    redirect: "manual",
    headers: { "x-forwarded-for": `192.0.2.${client}` },
  });
  return { status: response.status, bytes: (await response.arrayBuffer()).byteLength };
}

async function measurePages(siteUrl: string, web: string, rounds: number): Promise<void> {
  const samples = PATHS.map((): number[] => []);
  for (let round = -WARM_UP_ROUNDS; round < rounds; round++) {
    for (const [index, path] of PATHS.entries()) {
      const url = new URL(path, siteUrl);
      // A unique query string defeats any cache keyed by URL. API paths get none, because the API rejects unknown
      // parameters.
      if (!path.startsWith("/api/")) url.searchParams.set("round", String(round));
      const beforeMs = cpuMs(web);
      const { status, bytes } = await get(url, index);
      if (round >= 0) samples[index]!.push(cpuMs(web) - beforeMs);
      if (round < rounds - 1) continue;
      const medianMs = samples[index]!.toSorted((a, b) => a - b)[rounds >> 1]!;
      console.log(`${medianMs.toFixed(0)} ms\t${Math.ceil(bytes / 1000)} KB\t${status} ${path}`);
    }
  }
}

/**
 * Uses up the client's burst allowance, floods one path, and prints the share of CPU time that the web process used.
 * The share includes rejected requests and the garbage collector's threads.
 */
async function flood(siteUrl: string, web: string, index: number, seconds: number): Promise<void> {
  const url = new URL(FLOODED[index]!, siteUrl);
  const processMs = (): number =>
    readdirSync(`/proc/${web}/task`).reduce((sum, thread) => sum + cpuMs(web, thread), 0);
  for (let sent = 0; sent < BURST_REQUESTS_MAX; sent++) if ((await get(url, index)).status === 429) break;
  const [startMs, beforeMs] = [performance.now(), processMs()];
  let [sent, served] = [0, 0];
  while (performance.now() < startMs + seconds * SECOND_MS) {
    if ((await get(url, index)).status !== 429) served += 1;
    sent += 1;
    await sleep(Math.max(0, startMs + (sent * SECOND_MS) / FLOOD_PER_SECOND - performance.now()));
  }
  const percent = (100 * (processMs() - beforeMs)) / (performance.now() - startMs);
  console.log(`${percent.toFixed(1)} % of a core\t${served} of ${sent} served\t${url.pathname}`);
}
