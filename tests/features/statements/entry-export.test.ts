import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { afterEach, describe, expect, test } from "vitest";
import { createRequestListener } from "../../../lib/server/http/fast-path.ts";
import { handleApi } from "../../../lib/server/api/router.ts";
import type { PlainRequest } from "../../../lib/server/http/messages.ts";
import { exportResponse, wantedFormat } from "../../../lib/server/api/statements/entry-export.ts";
import { openPricedProduct } from "../../helpers/pricing.ts";
import { API_KEY, openAccount, stubbedApi, UNKNOWN_ID } from "../../lib/server/helpers/api.ts";

const api = await stubbedApi();

const entry = {
  id: UNKNOWN_ID,
  agreementId: "agreement_1",
  feature: "clicks",
  cycle: "2026-10",
  units: 1,
  atMs: 1_790_000_000_000,
  bookedAtMs: 1_790_000_000_100,
  origin: {
    kind: "click",
    code: "sale",
    class: "billable",
    rule: "no rule against it",
    referrer: "https://news.example/item/1",
    agent: "Mozilla/5.0",
  },
};
const entryPage = { cycle: { name: "2026-10" }, entries: [entry], cursor: null };

/** Builds a page of `count` entries, each with a different key. */
function page(number: number, count: number, cursor: string | null) {
  const entries = Array.from({ length: count }, (_, index) => ({ ...entry, key: `${number}-${index}` }));
  return { value: { ...entryPage, entries, cursor } };
}

const pageCalls = () => api.convex.calls.filter(({ path }) => path === "entries:exportPage");

let server: Server | undefined;
afterEach(() => {
  server?.closeAllConnections();
  server?.close();
});

/** Downloads an export through a real HTTP server, as a client would. */
async function download(search: string, headers: Record<string, string> = {}): Promise<Response> {
  api.convex.on("access/keys:owner", { value: UNKNOWN_ID });
  const rest = () => Promise.reject(new Error("not for Next"));
  const routes = [{ matches: () => true, handle: (request: PlainRequest) => handleApi(request, api.deps) }];
  server = createServer(createRequestListener({ routes, siteUrl: undefined, headers: {}, rest }));
  await new Promise<void>((resolve) => server?.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  return await fetch(`http://127.0.0.1:${port}/api/v1/usage/entries${search}`, {
    headers: { authorization: `Bearer ${API_KEY}`, ...headers },
  });
}

describe("an export", () => {
  test.each([
    ["csv&bom=true", 0],
    ["csv", -1],
    ["ndjson&bom=true", -1],
  ])("format=%s has its only byte order mark at %i", async (query, index) => {
    api.convex.on("entries:exportPage", page(1, 1, "c1"), page(2, 1, null));
    const bytes = Buffer.from(await (await download(`?format=${query}`)).arrayBuffer());
    expect(bytes.includes("2-0")).toBe(true);
    expect(bytes.lastIndexOf("\uFEFF")).toBe(index);
  });

  test("in NDJSON has every row of every page once, one per line", async () => {
    api.convex.on("entries:exportPage", page(1, 3, "c1"), page(2, 0, "c2"), page(3, 2, null));
    const response = await download("?format=ndjson&cycle=2026-10");
    expect(response.headers.get("content-type")).toBe("application/x-ndjson");
    expect(response.headers.get("content-disposition")).toBe('attachment; filename="usage-2026-10.ndjson"');
    const lines = (await response.text()).trimEnd().split("\n");
    expect(lines.map((line) => (JSON.parse(line) as { key: string }).key)).toEqual([
      "1-0",
      "1-1",
      "1-2",
      "3-0",
      "3-1",
    ]);
    expect(pageCalls().map(({ args }) => args.cursor)).toEqual([null, "c1", "c2"]);
  });

  test("requests all later pages for the cycle of its first page", async () => {
    api.convex.on("entries:exportPage", page(1, 1, "c1"), page(2, 1, null));
    await (await download("?format=ndjson")).text();
    expect(pageCalls().map(({ args }) => args.cycle)).toEqual([undefined, "2026-10"]);
  });

  test("in CSV has a header row and CRLF line ends, and only the header for an empty cycle", async () => {
    api.convex.on("entries:exportPage", page(1, 1, null));
    const text = await (await download("?format=csv")).text();
    expect(text).toBe(
      "id,at,feature,cycle,agreement,units,kind,code,class,rule,referrer,agent,job,corrects,review,key,includedUnits,prepaidUnits," +
        "model,inputTokens,cacheReadTokens,cacheWriteTokens,outputTokens,reasoningTokens,workKind,count,totalUnits,metadata\r\n" +
        `${entry.id},2026-09-21T14:13:20.000Z,clicks,2026-10,agreement_1,1,click,sale,billable,` +
        "no rule against it,https://news.example/item/1,Mozilla/5.0,,,,1-0,0,0,,,,,,,,,1,\r\n",
    );
    server?.close();
    api.convex.on("entries:exportPage", page(1, 0, null));
    expect(await (await download("?format=csv")).text()).toMatch(/^id,at,[^\r\n]*,metadata\r\n$/);
  });

  test("in CSV escapes untrusted text against formulas and broken rows, and keeps a correction a number", async () => {
    const origin = {
      ...entry.origin,
      referrer: '=HYPERLINK("http://evil.example","x")',
      agent: " \t@SUM(A1)\r\nx",
    };
    api.convex.on("entries:exportPage", {
      value: { ...entryPage, entries: [{ ...entry, units: -1, origin: { ...origin, code: "-2" } }] },
    });
    const text = await (await download("?format=csv")).text();
    expect(text).toContain(`,-1,click,'-2,`);
    expect(text).toContain(`,"'=HYPERLINK(""http://evil.example"",""x"")","' \t'@SUM(A1)\r\nx",`);
  });

  test("in CSV also escapes formulas after a semicolon or tab, which some spreadsheets treat as separators", async () => {
    const origin = {
      ...entry.origin,
      referrer: "https://x.example/a;=cmd|'/C calc'!A0;b",
      agent: `x; "=1+1\t -2; y`,
    };
    api.convex.on("entries:exportPage", { value: { ...entryPage, entries: [{ ...entry, origin }] } });
    const text = await (await download("?format=csv")).text();
    expect(text).toContain(`,"https://x.example/a;'=cmd|'/C calc'!A0;b","x; ""'=1+1\t '-2; y",`);
  });

  test("reads a page only when the client is ready for it", async () => {
    const read: (string | null)[] = [];
    const response = await exportResponse(
      "ndjson",
      (cursor) => {
        read.push(cursor);
        const next = `c${read.length}`;
        return Promise.resolve({ ...entryPage, cursor: next } as never);
      },
      api.deps,
    );
    const reader = (response.body as ReadableStream<Uint8Array>).getReader();
    expect(read).toEqual([null]);
    await reader.read();
    expect(read).toEqual([null]);
    await reader.read();
    expect(read).toEqual([null, "c1"]);
    await reader.cancel();
    expect(read).toEqual([null, "c1"]);
  });

  test("returns an error response for a failure before the first row, and logs and disconnects for a later one", async () => {
    api.convex.on("entries:exportPage", { errorMessage: "broken" });
    expect((await download("?format=csv")).status).toBe(503);
    server?.close();
    api.convex.on("entries:exportPage", page(1, 2, "c1"), { errorMessage: "broken" });
    const response = await download("?format=csv");
    expect(response.status).toBe(200);
    await expect(response.text()).rejects.toThrow("terminated");
    expect(api.logged).toContainEqual(
      expect.objectContaining({ event: "export_cut", errorId: "error-id-1" }),
    );
  });

  test("is always complete, so a cursor or a limit is refused", async () => {
    for (const search of ["?format=csv&limit=5", "?format=ndjson&cursor=1_1_clicks_a"]) {
      const answer = await api.call(`/usage/entries${search}`);
      expect(answer.status).toBe(400);
      expect(answer.json.errors[0].path).toMatch(/^(?:limit|cursor)$/);
    }
    expect(api.convex.calls).toEqual([]);
  });
});

test.each([
  [null, "json"],
  ["*/*", "json"],
  ["text/csv;q=0.1, application/json", "json"],
  ["application/json; q=0.5, TEXT/CSV; charset=utf-8", "csv"],
  ["*/*, text/csv", "csv"],
  ["image/png", "json"],
  ["text/html, text/csv;q=0.9", "csv"],
  ["application/x-ndjson", "ndjson"],
  ["application/json, text/csv", "json"],
  ["text/csv;q=0, application/ndjson", "ndjson"],
] as const)("Accept %j selects %s", (accept, format) => {
  expect(wantedFormat(accept)).toBe(format);
});

test.each(["?cycle=2026-13", "?cycle=october", "?feature=", "?limit=101", "?limit=0", "?cursor=x", "?all=1"])(
  "GET /usage/entries%s is refused before anything is read",
  async (search) => {
    const answer = await api.call(`/usage/entries${search}`);
    expect(answer.status).toBe(400);
    expect(api.convex.calls).toEqual([]);
  },
);

test("an unknown entry id returns 404", async () => {
  const { call } = await openAccount();
  const answer = await call(`/usage/entries/${entry.id}`);
  expect(answer.status).toBe(404);
});

test("an entry's explanation names the click, the rule, the meter and the report, in UTC", async () => {
  const facts = {
    cycle: { name: "2026-10", startMs: Date.UTC(2026, 9, 20, 15, 29), endMs: Date.UTC(2026, 10, 20, 15, 29) },
    agreement: { planKey: "pro", fromMs: 0 },
    cap: { capUnits: 5000, billedUnits: 1 },
    job: null,
    moved: null,
    ledgerUnits: 8460,
    confirmed: { totalUnits: 8457, atMs: Date.UTC(2026, 9, 21) },
    proof: { isAtProvider: true, standing: "confirmed", reading: null },
  };
  api.convex.on("entries:why", { value: { entry, facts } });
  const { json } = await api.call(`/usage/entries/${entry.id}`);
  expect(json.why.title).toBe("Counted: 1 click");
  expect(json.why.reasons.join(" ")).toContain("2026-10-20 15:29:00 UTC");
  expect(json.why.reasons.join(" ")).toContain("8,457 clicks");
  expect(json.why.reasons.join(" ")).toContain("8,460 clicks");
  expect(json.cap).toEqual(facts.cap);
});

test("the CSV has the whole amount and the labels of each job, event and refund", async () => {
  const plan = {
    limits: { tokens: null },
    included: { tokens: 10 },
    currency: "USD",
    prices: { tokens: "1" },
  };
  const { acme, grant, use, event } = await openPricedProduct(plan);
  await grant("pack", 20);
  const { job } = await use(70, { metadata: { team: "a", member: "x;=1+1" } });
  await event(5, { key: "late", metadata: { team: "b" } });
  await use(1);
  for (const refund of [{ jobId: job.id }, { eventKey: "late" }]) await acme("POST /usage/refunds", refund);
  const rows = (await acme("GET /usage/entries?format=csv")).text.trim().split("\r\n").slice(1);
  const [ofJob, ofEvent] = [`"{""member"":""x;'=1+1"",""team"":""a""}"`, `"{""team"":""b""}"`];
  expect(rows.map((row: string) => row.split(",").slice(27).join())).toEqual([
    `70,${ofJob}`,
    `5,${ofEvent}`,
    "1,",
    `-70,${ofJob}`,
    `-5,${ofEvent}`,
  ]);
});
