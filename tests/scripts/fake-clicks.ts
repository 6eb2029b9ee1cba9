import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";

/**
 * An in-memory fake of the API that the click mode of load.mjs uses: short links, their entries, reporting and
 * reconciliation. It fails on any unexpected request.
 */
export interface FakeClickApi {
  readonly url: string;
  /** The API requests received, in the form "POST /links". */
  readonly seen: string[];
  /** Decides the outcome of the nth click, counting from 1. By default a click is redirected and recorded once. */
  fate: (number: number) => "booked" | "lost" | "twice" | "refused" | "cut" | "bot" | "over_cap";
  /** The user agents of the clicks. */
  readonly agents: Set<string>;
  /** How many clicks the entries lack at their nth read, to simulate a writer that lags behind the redirects. */
  behind: (read: number) => number;
  /** Units by which the ledger's total exceeds the sum of its entries. */
  totalDrift: number;
  /** Units by which the meter exceeds the ledger. */
  drift: number;
  /** Whether the account has a customer at the billing provider. An account that the script creates has none. */
  isAtProvider: boolean;
  close(): Promise<void>;
}

export const FAKE_OPERATOR_KEY = "hf_op_test";
const TOKEN = "hf_live_fake";
const CYCLE = "2026-10";

interface Row {
  readonly referrer: string;
  readonly class: string;
}

const RULES: Record<string, string> = { bot: "isbot: Chrome", over_cap: "cap: 5 of 5 counted" };
const unitsOf = (row: Row): number => (row.class === "billable" ? 1 : 0);

export async function startFakeClickApi(): Promise<FakeClickApi> {
  const rows: Row[] = [];
  let clicks = 0;
  let reads = 0;
  const server = createServer((request, response) => {
    if (request.url?.startsWith("/api/")) api(request, response);
    else follow(request, response);
  });

  function follow(request: IncomingMessage, response: ServerResponse): void {
    if (request.url !== "/sale") throw new Error(`unexpected link ${request.url}`);
    clicks += 1;
    fake.agents.add(request.headers["user-agent"] ?? "");
    const fate = fake.fate(clicks);
    const row = { referrer: request.headers.referer ?? "", class: fate in RULES ? fate : "billable" };
    if (fate !== "lost" && fate !== "refused") rows.push(row);
    if (fate === "twice") rows.push(row);
    if (fate === "cut") request.socket.destroy();
    else if (fate === "refused") response.writeHead(503).end("busy");
    else response.writeHead(302, { location: "https://example.com/" }).end();
  }

  function api(request: IncomingMessage, response: ServerResponse): void {
    const path = (request.url ?? "").replace("/api/v1", "").replace("/api/", "/");
    const line = `${request.method} ${path}`;
    fake.seen.push(line);
    request.resume();
    const token = request.headers.authorization;
    const expected = line.includes("/links") && !line.includes("/ops/") ? TOKEN : null;
    if (expected !== null && token !== `Bearer ${expected}`) throw new Error(`wrong key for ${line}`);
    if (line.includes("format=ndjson")) {
      reads += 1;
      const written = rows.slice(0, rows.length - fake.behind(reads));
      const earlier = { referrer: "https://load.example/other/1", class: "billable" };
      const lines = [...written, earlier].map((row, index) => ({
        key: `k${index}`,
        units: unitsOf(row),
        origin: { kind: "click", rule: RULES[row.class] ?? "no rule against it", ...row },
      }));
      response.writeHead(200).end(lines.map((entry) => `${JSON.stringify(entry)}\n`).join(""));
      return;
    }
    const body = answers()[line];
    if (body === undefined) throw new Error(`unexpected request ${line}`);
    response.writeHead(200, { "content-type": "application/json" }).end(JSON.stringify(body));
  }

  function answers(): Record<string, object> {
    const ledgerUnits = rows.reduce((sum, row) => sum + unitsOf(row), fake.totalDrift);
    const meterUnits = ledgerUnits + fake.drift;
    const verdict = fake.drift === 0 ? "match" : "over_billed";
    const cause = fake.drift === 0 ? null : "The meter moved without a report from this app.";
    const meter = {
      feature: "clicks",
      cycle: CYCLE,
      ledgerUnits,
      sentUnits: ledgerUnits,
      meterUnits,
      isAtProvider: fake.isAtProvider,
      verdict,
      cause,
    };
    return {
      "GET /health": {
        parts: { spool: { backlog: { queuedClicks: 0, files: Math.sign(fake.behind(reads)) } } },
      },
      "GET /usage": { accountId: "a1" },
      "GET /ops/links?code=sale": { accountId: "a1", linkId: "l1" },
      "POST /ops/emulator/users": { kindeUserId: null },
      "POST /accounts": { account: { id: "a1" } },
      "POST /accounts/a1/keys": { apiKey: { id: "k1" }, secret: TOKEN },
      "DELETE /accounts/a1/keys/k1": {},
      "POST /links": { link: { id: "l1", code: "sale" } },
      "GET /usage/entries?limit=1": { cycle: { name: CYCLE }, entries: [], cursor: null },
      "POST /ops/report": {},
      "POST /ops/reconcile": { meters: [{ ...meter, feature: "tokens", verdict: "under_billed" }, meter] },
    };
  }

  const fake: FakeClickApi = {
    url: "",
    seen: [],
    fate: () => "booked",
    agents: new Set(),
    behind: () => 0,
    totalDrift: 0,
    drift: 0,
    isAtProvider: false,
    close: () => new Promise((resolve) => (server.closeAllConnections(), server.close(() => resolve()))),
  };
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return Object.assign(fake, { url: `http://localhost:${(server.address() as AddressInfo).port}` });
}
