import { expect, test } from "vitest";
import { GREETING_MESSAGES, jsonScript, openGateway } from "./harness.ts";

const CHAT = { model: "gpt", messages: GREETING_MESSAGES, max_tokens: 1_000 };
const bearer = (key: string) => ({ authorization: `Bearer ${key}` });

async function openRun(units: number, waitMs = 50) {
  const gateway = await openGateway({ waitMs });
  const { acme, upstream, post } = gateway;
  upstream.script = jsonScript({ usage: { prompt_tokens: 10, completion_tokens: 90 } });
  const { id } = (await acme("POST /jobs", { key: "run", units, metadata: { member: "ann" } })).job;
  const jobKey: string = (await acme(`POST /jobs/${id}/keys`, {})).secret;
  return {
    ...gateway,
    id,
    withKey: bearer(jobKey),
    withHeader: {
      ...bearer(gateway.secret),
      "holdfast-customer": "acme",
      "holdfast-parent-job": id as string,
    },
    ask: (headers: object) => post("/chat/completions", CHAT, headers),
    end: () => acme(`POST /jobs/${id}/settle`, { outcome: "completed" }),
  };
}

test.each([
  ["withKey", 401],
  ["withHeader", 402],
] as const)(
  "calls %s are children until the budget is spent, and get %i after the run",
  async (mode, afterEnd) => {
    const run = await openRun(250);
    const headers = { ...run[mode], "holdfast-metadata": '{"member":"bob"}' };
    expect([(await run.ask(headers)).status, (await run.ask(headers)).status]).toEqual([200, 200]);
    const refused = await run.ask(headers);
    expect(await refused.json()).toMatchObject({ error: { code: "limit_reached", parentJobId: run.id } });
    await run.end();
    expect((await run.ask(headers)).status).toBe(afterEnd);
    expect(await run.billed()).toMatchObject({
      parentJobId: run.id,
      metadata: { member: "ann", model: "gpt" },
    });
    expect((await run.acme("GET /usage")).usedUnits).toBe(200);
  },
);

test("only a service key can choose the parent of a call", async () => {
  const { id, ask, withKey, withHeader, acme, upstream, url } = await openRun(5_000);
  const other = (await acme("POST /jobs", { key: "other", units: 5_000 })).job.id;
  // The second call of each key finds its payer in the cache.
  await Promise.all([ask({}), ask(withKey)]);
  const responses = [
    await ask({ "holdfast-parent-job": id }),
    await ask({ ...withKey, "holdfast-parent-job": other }),
    await ask({ ...withKey, "holdfast-customer": "acme" }),
    await ask({ ...withHeader, "holdfast-parent-job": "nothing" }),
    await ask({ ...withHeader, "holdfast-parent-job": "" }),
    await fetch(`${url}/v1/models`, { headers: withKey }),
  ];
  expect(responses.map(({ status }) => status)).toEqual([403, 403, 403, 404, 400, 200]);
  expect(upstream.requests).toHaveLength(2);
});

test("a job key cannot choose a label that a cap counts by, even one that is added later", async () => {
  const { ask, withKey, withHeader, service } = await openRun(5_000);
  const statusOf = async (headers: object, label: string) =>
    (await ask({ ...headers, "holdfast-metadata": JSON.stringify({ [label]: "x" }) })).status;
  expect(await statusOf(withKey, "team")).toBe(200);
  await service("PUT /customers/acme", { caps: [{ key: "team", units: 9_000, per: "cycle", by: "team" }] });
  expect([
    await statusOf(withKey, "team"),
    await statusOf(withKey, "step"),
    await statusOf(withHeader, "team"),
  ]).toEqual([403, 200, 200]);
});

test(
  "200 parallel calls in one run all finish, although only a few fit at once",
  { tags: ["slow"], timeout: 60_000 },
  async () => {
    const { id, ask, withKey, acme, upstream, end, billed } = await openRun(25_000, 30_000);
    const responses = await Promise.all(Array.from({ length: 200 }, () => ask(withKey)));
    expect(new Set(responses.map(({ status }) => status))).toEqual(new Set([200]));
    // A call accepts 90 % of its full hold of 1,067 units instead of waiting.
    expect(Math.min(...upstream.requests.map(({ text }) => JSON.parse(text).max_tokens))).toBeGreaterThan(
      890,
    );
    await end();
    await billed();
    expect((await acme(`GET /jobs/${id}`)).job.children).toMatchObject({ count: 200, usedUnits: 20_000 });
  },
);

test("a call outside a run does not wait for the run to get a higher cap", async () => {
  const { ask, upstream } = await openRun(99_500, 30_000);
  expect((await ask({})).status).toBe(200);
  expect(upstream.lastBody().max_tokens).toBe(433);
});

test.each([
  ["gpt-4o-mini", 25_000],
  ["other", 4_500],
])(
  "parallel images on %s exceed a run's budget by one call at most",
  { tags: ["slow"] },
  async (upstreamModel, prompt_tokens) => {
    const { post, putModel, upstream, withKey, acme, billed, end } = await openRun(20_000, 30_000);
    await putModel("vision", { upstreamModel });
    const answer = jsonScript({ usage: { prompt_tokens, completion_tokens: 10 } });
    upstream.script = (response) => void setTimeout(() => answer(response), 300);
    const content = [{ type: "image_url", image_url: { url: "data:image/png;base64,AAAA" } }];
    const body = { model: "vision", max_tokens: 100, messages: [{ role: "user", content }] };
    await Promise.all(Array.from({ length: 15 }, () => post("/chat/completions", body, withKey)));
    await end();
    await billed();
    const { usedUnits, overCapUnits } = await acme("GET /usage");
    expect(usedUnits).toBe(20_000);
    expect(overCapUnits).toBeLessThan(prompt_tokens);
  },
);
