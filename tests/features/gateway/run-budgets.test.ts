import { expect, onTestFinished, test, vi } from "vitest";
import { gatewaySettingsOf } from "../../../lib/server/gateway/settings.ts";
import { dashboardHelpers } from "../../helpers/dashboard.ts";
import { GREETING_MESSAGES, jsonScript, openGateway } from "./harness.ts";

/* Runs at real sizes, on default settings. A unit is a millionth of a dollar, so a call's full hold is about $0.64. */

const used = (completion_tokens: number, prompt_tokens = 10, cached_tokens = 0) =>
  jsonScript({ usage: { prompt_tokens, completion_tokens, prompt_tokens_details: { cached_tokens } } });

async function openRun(units: number, holds?: "typical") {
  const gateway = await openGateway({ limit: 10_000_000, env: { HOLDFAST_GATEWAY_WAIT_MS: "" } });
  const { acme, post, putModel } = gateway;
  await putModel("gpt", { maxOutputTokens: 64_000, weights: { input: "2", cacheRead: "0.2", output: "10" } });
  const { id } = (await acme("POST /jobs", { key: "run", units, holds })).job;
  const authorization = `Bearer ${(await acme(`POST /jobs/${id}/keys`, {})).secret}`;
  const end = () => acme(`POST /jobs/${id}/settle`, { outcome: "completed" });
  return {
    ...gateway,
    end,
    child: (fields: object) => acme("POST /jobs", { key: "child", parentJobId: id, ...fields }),
    ask: async (messages: object[] = GREETING_MESSAGES) =>
      (await post("/chat/completions", { model: "gpt", messages }, { authorization })).status,
    totals: async () => (await end()).job.children,
  };
}

test.each([
  [{}, 30_000, 180_000],
  [{ VERCEL: "1" }, 30_000, 30_000],
  [{ VERCEL: "1", HOLDFAST_GATEWAY_WAIT_MS: "0" }, 0, 0],
  [{ HOLDFAST_GATEWAY_WAIT_MS: "soon" }, 30_000, 180_000],
])("with %j, a call waits %i ms, or %i in a run", (env, waitMs, runWaitMs) => {
  expect(gatewaySettingsOf(env)).toMatchObject({ waitMs, runWaitMs });
});

test(
  "three agents that need $0.35 of $1 all finish, although one waits for over two minutes",
  { tags: ["slow"] },
  async () => {
    const { ask, upstream, database, admissions, totals } = await openRun(1_000_000);
    upstream.script = () => undefined;
    const calls = [ask()];
    await expect.poll(() => upstream.requests.length).toBe(1);
    const now = performance.now.bind(performance);
    const clock = vi.spyOn(performance, "now");
    onTestFinished(() => clock.mockRestore());
    // The clock jumps after the second call's first attempt.
    database.afterMutation = async () => void clock.mockImplementation(() => now() + 150_000);
    calls.push(ask());
    await expect.poll(() => admissions.length, { timeout: 10_000 }).toBeGreaterThan(2);
    calls.push(ask());
    upstream.script = used(11_665);
    upstream.script(upstream.requests[0]!.response);
    expect(await Promise.all(calls)).toEqual([200, 200, 200]);
    expect((await totals()).usedUnits).toBe(350_010);
  },
);

test.each([
  ["a tool's job", {}],
  ["a kept job that names a model", { keepForMs: 600_000, metadata: { model: "video" } }],
])("a call starts at once beside %s that holds $0.10 of $0.50", async (_name, fields) => {
  const { ask, child, admissions } = await openRun(500_000);
  await child({ units: 100_000, ...fields });
  expect(await ask()).toBe(200);
  expect(admissions).toMatchObject([{ job: { heldUnits: 400_000 } }]);
});

test.each([
  ["its run ends", 402],
  ["the server stops", 503],
])("a long wait ends when %s", { tags: ["slow"] }, async (_name, status) => {
  const { ask, child, admissions, end, drain, upstream } = await openRun(500_000);
  await child({ units: 500_000 });
  const asked = ask();
  await expect.poll(() => admissions.length).toBeGreaterThan(0);
  await (status === 402 ? end() : drain.run(600_000));
  expect([await asked, upstream.requests]).toEqual([status, []]);
});

test.each([
  [undefined, 0.5, 0.72],
  ["typical", 0.85, 1],
] as const)(
  "with holds: %s, an agent with a cached context spends %d to %d of its budget",
  { tags: ["slow"] },
  async (holds, least, most) => {
    const { ask, upstream, totals } = await openRun(500_000, holds);
    upstream.script = used(1_000, 60_000, 58_000);
    const context = [{ role: "user", content: "word ".repeat(55_000) }];
    for (let turn = 0; turn < 25; turn++) if ((await ask(context)) !== 200) break;
    const share = (await totals()).usedUnits / 500_000;
    expect(share).toBeGreaterThanOrEqual(least);
    expect(share).toBeLessThanOrEqual(most);
  },
);

test.each([
  [20, 20_000, 2_000_000, 20],
  [40, 64_000, 1_000_000, 12],
])(
  "%i typical calls of %i tokens bill the budget of %i, and the run shows the rest",
  async (count, tokens, budget, admitted) => {
    const { ask, upstream, totals } = await openRun(budget, "typical");
    upstream.script = () => undefined;
    const calls = Array.from({ length: count }, () => ask());
    await expect.poll(() => upstream.requests.length, { timeout: 20_000 }).toBe(admitted);
    expect(upstream.lastBody().max_tokens ?? upstream.lastBody().max_completion_tokens).toBe(64_000);
    upstream.script = used(tokens);
    for (const { response } of upstream.requests) upstream.script(response);
    expect((await Promise.all(calls)).filter((status) => status === 200)).toHaveLength(admitted);
    expect(await totals()).toMatchObject({
      usedUnits: budget,
      overCapUnits: admitted * (tokens * 10 + 20) - budget,
    });
  },
);

test("a typical call whose lease expired is billed no more than its hold", async () => {
  const { ask, upstream, acme, end, billed, backend } = await openRun(100_000, "typical");
  upstream.script = () => undefined;
  const asked = ask();
  await expect.poll(() => upstream.requests.length).toBe(1);
  const [{ leaseMs, heldUnits }] = (await acme("GET /jobs")).jobs;
  await backend.advanceMs(leaseMs + 1);
  used(64_000)(upstream.requests[0]!.response);
  await Promise.all([asked, end()]);
  expect((await billed()).lateUnits).toBe(640_020 - heldUnits);
  expect((await end()).job.children.lateUnits).toBe(640_020 - heldUnits);
  expect((await acme("GET /usage")).usedUnits).toBe(heldUnits);
});

test.each([
  ["an operator", "call", "run"],
  ["an operator", "call", "limit"],
  ["an operator", "run", "run"],
  ["the API", "call", "run"],
  ["the API", "call", "limit"],
])("after %s ends a running %s, the bill stays within the %s", async (actor, target, bound) => {
  const { ask, post, upstream, acme, service, end, backend } = await openRun(1_000_000);
  if (bound === "limit") {
    await end();
    await service("PUT /customers/acme", { limits: { tokens: 1_000_000 } });
  }
  const call = () =>
    bound === "run" ? ask() : post("/chat/completions", { model: "gpt", messages: GREETING_MESSAGES });
  upstream.script = () => undefined;
  const first = call();
  await expect.poll(() => upstream.requests.length).toBe(1);
  const jobId = (await acme("GET /jobs")).jobs[target === "call" ? 0 : 1].id;
  const { accountId } = await acme("GET /usage");
  if (actor === "the API") await acme(`POST /jobs/${jobId}/settle`, { outcome: "cancelled" });
  else await backend.mutation("dashboard/jobs:end", { ...dashboardHelpers(backend).keys, accountId, jobId });
  upstream.script = used(60_000);
  await call();
  upstream.script(upstream.requests[0]!.response);
  await first;
  const lateUnits = target === "call" ? 600_020 : 0;
  expect(await acme("GET /usage")).toMatchObject({ usedUnits: 600_020, lateUnits });
});
