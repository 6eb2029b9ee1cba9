// Sends a load run's clicks to one short link over keep-alive connections, as a browser would, and reads them back from
// the ledger.
import http from "node:http";
import https from "node:https";
import type { HealthReport } from "../../lib/server/observability/health.ts";
import { CliError } from "../support/cli.ts";

export interface ClickTally {
  sent: number;
  /** The numbers of the clicks that got a 302. */
  redirected: Set<number>;
  /** The response time of each redirected click. */
  responseMs: number[];
  /** A description of each of the first few failures. */
  faults: string[];
}

type EntryLine = {
  units: number;
  origin: { class?: string; rule?: string; referrer?: string | null };
};

/** This run's clicks in the ledger. */
export interface Recorded {
  rows: number;
  /** The number of billable rows. */
  billable: number;
  /** The number of rows that are not billable because the link had reached its cap. */
  overCap: number;
  /** The rules that made the other rows non-billable. */
  rules: Set<string>;
  /** The numbers of the clicks that have a row. */
  numbers: Set<number>;
}

/** The number of failures to keep, which is enough for a diagnosis without printing a line per click. */
const FAILURES_KEPT = 5;
const TIMEOUT_CODE = "ETIMEDOUT";

/** A browser's headers, because clicks from command-line tools count as bots. */
const BROWSER_HEADERS = {
  "user-agent":
    "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/141.0.0.0 Safari/537.36",
  accept: "text/html,application/xhtml+xml,application/xml;q=0.9,image/avif,image/webp,*/*;q=0.8",
  "accept-language": "en-GB,en;q=0.9",
  "sec-fetch-mode": "navigate",
  "sec-fetch-dest": "document",
};

export function emptyClickTally(): ClickTally {
  return { sent: 0, redirected: new Set(), responseMs: [], faults: [] };
}

export function emptyRecordedClicks(): Recorded {
  return { rows: 0, billable: 0, overCap: 0, rules: new Set(), numbers: new Set() };
}

/**
 * Returns the start of each click's referrer. The server generates a click's key, so only the referrer identifies the
 * click in the ledger.
 */
export function refererPrefix(runId: string): string {
  return `https://load.example/${runId}/`;
}

export function createClickClient({
  url,
  connections,
  timeoutMs,
}: {
  url: string;
  connections: number;
  timeoutMs: number;
}) {
  const transport = url.startsWith("https:") ? https : http;
  const agent = new transport.Agent({
    keepAlive: true,
    maxSockets: connections,
    maxFreeSockets: connections,
  });
  /** Resolves at the end of the response. */
  const get = (
    path: string,
    headers: Record<string, string>,
    onResponse: (response: http.IncomingMessage) => void,
  ): Promise<void> =>
    new Promise((resolve, reject) => {
      const request = transport.get(`${url}${path}`, { agent, headers }, (response) => {
        onResponse(response);
        // Time out only on inactivity, because downloading the rows of a million clicks takes minutes.
        response.on("data", () => timer.refresh());
        response.once("end", () => {
          clearTimeout(timer);
          resolve();
        });
        response.once("error", fail);
      });
      const timer = setTimeout(() => {
        request.destroy(Object.assign(new Error("timeout"), { code: TIMEOUT_CODE }));
      }, timeoutMs);
      function fail(error: Error): void {
        clearTimeout(timer);
        reject(error);
      }
      request.once("error", fail);
    });

  return {
    close: () => agent.destroy(),

    /** Opens every connection with a health check before timing starts. See `openConnections` in load.mjs. */
    async open(count: number) {
      await Promise.all(
        Array.from({ length: count }, () => get("/api/health", {}, (response) => response.resume())),
      );
    },

    /** Whether the server holds clicks that it has not written to the ledger yet. */
    async hasBacklog(): Promise<boolean> {
      const chunks: Buffer[] = [];
      await get("/api/health", {}, (response) => response.on("data", (chunk: Buffer) => chunks.push(chunk)));
      // A rate-limited health check has no parts.
      const { parts }: Partial<HealthReport> = JSON.parse(Buffer.concat(chunks).toString());
      const backlog = parts?.spool.backlog;
      return backlog !== undefined && backlog.queuedClicks + backlog.files > 0;
    },

    /** Sends one click. It is never retried, because a retry would count as another click. */
    async follow(
      tally: ClickTally,
      { code, runId, number }: { code: string; runId: string; number: number },
    ) {
      let status = 0;
      const referer = `${refererPrefix(runId)}${number}`;
      const sentAtMs = performance.now();
      tally.sent++;
      try {
        await get(`/${code}`, { ...BROWSER_HEADERS, referer }, (response) => {
          status = response.statusCode ?? 0;
          response.resume();
        });
        if (status !== 302) throw new Error(`returned ${status}`);
        tally.responseMs.push(performance.now() - sentAtMs);
        tally.redirected.add(number);
      } catch (error) {
        if (tally.faults.length < FAILURES_KEPT) tally.faults.push(`click ${number}: ${errorText(error)}`);
      }
    },

    /**
     * Reads this run's rows in one cycle from the NDJSON export, which is streamed and never held in memory.
     * @param recorded the totals that the rows are added to
     */
    async readRows(
      { cycle, token, runId }: { cycle: string; token: string; runId: string },
      recorded: Recorded,
    ) {
      const prefix = refererPrefix(runId);
      const path = `/api/v1/usage/entries?format=ndjson&feature=clicks&all=true&cycle=${cycle}`;
      let status = 0;
      let rest = "";
      await get(path, { authorization: `Bearer ${token}` }, (response) => {
        status = response.statusCode ?? 0;
        response.setEncoding("utf8");
        response.on("data", (chunk: string) => {
          const lines = (rest + chunk).split("\n");
          rest = lines.pop() ?? "";
          // Any other status has an error body instead of rows.
          if (status === 200) for (const line of lines) addRow(line, prefix, recorded);
        });
      });
      if (status !== 200) throw new CliError(`GET ${path} returned ${status}: ${rest.slice(0, 300)}`);
    },
  };
}

function addRow(line: string, prefix: string, recorded: Recorded): void {
  const { units, origin }: EntryLine = JSON.parse(line);
  if (!origin.referrer?.startsWith(prefix)) return;
  recorded.rows++;
  if (units > 0) recorded.billable++;
  else if (origin.class === "over_cap") recorded.overCap++;
  else recorded.rules.add(origin.rule ?? "no rule");
  recorded.numbers.add(Number(origin.referrer.slice(prefix.length)));
}

function errorText(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return "code" in error ? `no response (${String(error.code)})` : error.message;
}
