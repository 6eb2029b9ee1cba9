import {
  copyFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { startServer } from "../../../lib/local-convex/server.ts";
import { createConvexGateway } from "../../../lib/server/backend/convex.ts";
import { SettlementRetryQueue } from "../../../lib/server/gateway/settlements.ts";
import { type CallUsage, UsageFiles } from "../../../lib/server/gateway/usage-files.ts";
import { MINUTE_MS } from "../../../lib/shared/durations.ts";
import { listSpoolSegments, listRejectedSpoolFiles } from "../../../scripts/backup/files.ts";
import { tempFolder } from "../../helpers/running-stack.ts";
import { runScript } from "../../scripts/run-script.ts";
import {
  GREETING_MESSAGES,
  jsonScript,
  openGateway,
  formatServerSentEvent,
  streamScript,
} from "./harness.ts";

const ANSWER = {
  choices: [{ message: { content: "Hello" } }],
  usage: { prompt_tokens: 30, completion_tokens: 12 },
};
const NEVER = new Promise<void>(() => undefined);

/** Opens a gateway with a running job, and the usage file that an exited process left for that job. */
async function openAfterExit(changes: object = {}) {
  const gateway = await openGateway();
  const { job } = await gateway.acme("POST /jobs", { key: "call", units: 100 });
  const usage: CallUsage = {
    accountId: gateway.acme.accountId,
    jobId: job.id,
    outcome: "completed",
    usedUnits: 42,
  };
  const folder = tempFolder();
  const exited = new SettlementRetryQueue(new UsageFiles(folder));
  exited.follow({ ...usage, ...changes }, NEVER, gateway.deps);
  exited.saveAll();
  gateway.logged.length = 0;
  return { ...gateway, usage, folder, next: new SettlementRetryQueue(new UsageFiles(folder)) };
}

test(
  "a response ends only when its usage is on disk, and the file is removed when the database is back",
  { tags: ["slow"] },
  async () => {
    const folder = tempFolder();
    const gateway = await openGateway({ settlements: new SettlementRetryQueue(new UsageFiles(folder)) });
    gateway.upstream.script = (response) => {
      gateway.database.isDown = true;
      jsonScript(ANSWER)(response);
    };
    await gateway.openai.chat.completions.create({ model: "gpt", messages: GREETING_MESSAGES });
    const [name] = readdirSync(folder);
    const copy = tempFolder();
    copyFileSync(join(folder, name!), join(copy, name!));
    gateway.database.isDown = false;
    expect(await gateway.billed()).toMatchObject({ status: "completed", usedUnits: 42 });
    expect(readdirSync(folder)).toEqual([]);

    // Bill a copy of the file, as after a crash between the settlement and the file's removal.
    await new SettlementRetryQueue(new UsageFiles(copy)).billFiles(gateway.deps);
    expect(readdirSync(copy)).toEqual([]);
    expect((await gateway.acme("GET /usage")).usedUnits).toBe(42);
  },
);

test.each([
  ["is cut", false, /event: error\n.*"code":"unavailable"/],
  ["has just finished", true, /\[DONE\]\n\n$/],
])(
  "without the database, a stream that %s ends within the drain",
  { tags: ["slow"] },
  async (_name, isFinished, ending) => {
    const folder = tempFolder();
    const settlements = new SettlementRetryQueue(new UsageFiles(folder));
    const follow = vi.spyOn(settlements, "follow");
    const gateway = await openGateway({ settlements });
    gateway.upstream.script = (response) => {
      gateway.database.isDown = true;
      response.writeHead(200, { "content-type": "text/event-stream" });
      response.write(formatServerSentEvent({ choices: [{ delta: { content: "Hello" } }] }));
      if (isFinished)
        response.end(
          formatServerSentEvent({ choices: [], usage: ANSWER.usage }) + formatServerSentEvent("[DONE]"),
        );
    };
    const response = await gateway.post("/chat/completions", {
      model: "gpt",
      stream: true,
      messages: GREETING_MESSAGES,
    });
    await expect.poll(() => follow.mock.calls).toHaveLength(isFinished ? 1 : 0);
    await gateway.drain.run(0, undefined, () => settlements.stopWaiting());
    expect(readdirSync(folder)).toHaveLength(1);
    expect(await response.text()).toMatch(ending);
    gateway.database.isDown = false;
    expect((await gateway.billed()).usedUnits).toBeGreaterThan(0);
    expect(readdirSync(folder)).toEqual([]);
  },
);

test.each([
  ["ends", true, 42],
  ["is cut", false, 5 + 2],
])(
  "without the database, a stopped call that %s during the drain is billed from its file",
  { tags: ["slow"] },
  async (_name, ends, usedUnits) => {
    const folder = tempFolder();
    const settlements = new SettlementRetryQueue(new UsageFiles(folder));
    const gateway = await openGateway({ settlements });
    gateway.upstream.script = streamScript([{ choices: [{ delta: { content: "Hello" } }] }], "hang");
    const response = await gateway.post("/chat/completions", {
      model: "gpt",
      stream: true,
      messages: GREETING_MESSAGES,
    });
    await response.body!.cancel();
    await Promise.all(gateway.disconnects);
    gateway.database.isDown = true;
    const drained = gateway.drain.run(500, undefined, () => settlements.stopWaiting());
    if (ends)
      gateway.upstream.requests[0]!.response.end(
        formatServerSentEvent({ choices: [], usage: ANSWER.usage }) + formatServerSentEvent("[DONE]"),
      );
    await drained;
    const saved = readdirSync(folder).map((name) => JSON.parse(readFileSync(join(folder, name), "utf8")));
    expect(saved).toMatchObject([{ usedUnits }]);
    gateway.database.isDown = false;
    expect(await gateway.billed()).toMatchObject({ usedUnits });
  },
);

test.each([
  ["within its lease", 0],
  ["after its lease", 10 * MINUTE_MS],
])("a file is billed once %s, also by two servers and again after a restore", async (_name, laterMs) => {
  const { backend, acme, deps, database, logged, usage, folder, next } = await openAfterExit();
  await backend.advanceMs(laterMs);
  database.isDown = true;
  await next.billFiles(deps);
  database.isDown = false;
  await Promise.all([next.billFiles(deps), new SettlementRetryQueue(new UsageFiles(folder)).billFiles(deps)]);
  expect(await acme("GET /usage")).toMatchObject({ usedUnits: 42, heldUnits: 0 });
  new UsageFiles(folder).write(usage);
  await next.billFiles(deps);
  expect(await acme("GET /usage")).toMatchObject({ usedUnits: 42, heldUnits: 0 });
  expect([readdirSync(folder), logged]).toEqual([[], []]);
});

test("usage whose job no longer exists is logged, and its file is removed", async () => {
  const { deps, logged, folder, next } = await openAfterExit({ jobId: "gone" });
  await next.billFiles(deps);
  expect(logged).toMatchObject([{ event: "gateway_usage_not_recorded", jobId: "gone", usedUnits: 42 }]);
  expect(readdirSync(folder)).toEqual([]);
});

test("a damaged file, and one with a newer version's field, are kept, logged once and not billed", async () => {
  const { acme, deps, logged, folder, next } = await openAfterExit({ discount: 1 });
  writeFileSync(join(folder, "damaged.usage"), "{");
  await next.billFiles(deps);
  await next.billFiles(deps);
  expect(logged.map(({ event }) => event)).toEqual(["usage_file_failed", "usage_file_failed"]);
  expect(readdirSync(folder)).toHaveLength(2);
  expect((await acme("GET /usage")).usedUnits).toBe(0);
});

test.each(["", "{", "{}"])(
  "a file that contains %j is set aside, and counts until it is removed",
  async (text) => {
    const { deps } = await openGateway();
    const dataDir = tempFolder();
    const files = new UsageFiles(join(dataDir, "spool"));
    files.write({ accountId: "a", jobId: "job", outcome: "completed" });
    writeFileSync(files.pathOf("job"), text);
    utimesSync(files.pathOf("job"), 0, 0);
    const settlements = new SettlementRetryQueue(files);
    await settlements.billFiles(deps);
    expect([listSpoolSegments(dataDir), listRejectedSpoolFiles(dataDir)]).toEqual([
      [],
      ["spool/job.usage.damaged"],
    ]);
    const aside = join(dataDir, "spool/job.usage.damaged");
    expect(readFileSync(aside, "utf8")).toBe(text);
    expect(settlements.oldestFileAgeMs).toBeGreaterThan(5 * MINUTE_MS);
    rmSync(aside);
    await settlements.billFiles(deps);
    expect(settlements.oldestFileAgeMs).toBe(0);
  },
);

test("a file that keeps failing stays, and its age is reported", async () => {
  const { deps, next, folder, usage } = await openAfterExit({ newer: true });
  utimesSync(join(folder, `${usage.jobId}.usage`), 0, 0);
  await next.billFiles(deps);
  expect(readdirSync(folder)).toEqual([`${usage.jobId}.usage`]);
  expect(next.oldestFileAgeMs).toBeGreaterThan(5 * MINUTE_MS);
});

test("a file outlasts a start with the wrong server secret", async () => {
  const { backend, acme, deps, next } = await openAfterExit();
  const server = await startServer(backend.engine, { host: "127.0.0.1", port: 0 });
  onTestFinished(() => server.close());
  await next.billFiles({
    ...deps,
    convex: createConvexGateway({ url: `http://127.0.0.1:${server.port}`, serverSecret: "0".repeat(64) }),
  });
  await next.billFiles(deps);
  expect((await acme("GET /usage")).usedUnits).toBe(42);
});

test.each([
  ["no disk", () => null],
  ["a folder that cannot be written", () => new UsageFiles(join(import.meta.filename, "spool"))],
])("with %s, usage is logged at the exit", async (_name, filesOf) => {
  const { deps, logged, usage } = await openAfterExit();
  const settlements = new SettlementRetryQueue(filesOf());
  settlements.follow(usage, NEVER, deps);
  await settlements.follow({ ...usage, jobId: "settled" }, Promise.resolve(), deps).ended;
  settlements.saveAll();
  expect(logged.filter(({ event }) => event === "gateway_usage_not_recorded")).toMatchObject([usage]);
});

test("a usage file that cannot be completed leaves no temporary file", async () => {
  const { usage } = await openAfterExit();
  const folder = tempFolder();
  const files = new UsageFiles(folder);
  mkdirSync(files.pathOf(usage.jobId));
  expect(() => files.write(usage)).toThrow("EISDIR");
  expect(readdirSync(folder)).toEqual([`${usage.jobId}.usage`]);
});

test.each([
  ["saves pending usage", true, "usage_file_saved"],
  ["logs it without a spool", false, "gateway_usage_not_recorded"],
])("a process that exits %s", { tags: ["slow"] }, async (_name, hasSpool, event) => {
  const script = `import { sharedSettlementRetryQueue } from "./lib/server/gateway/settlements.ts";
    const log = ({ event }) => console.log(event);
    sharedSettlementRetryQueue().follow({ accountId: "a", jobId: "j" }, new Promise(() => {}), { log });
    process.exit(1);`;
  const env = { HOLDFAST_SPOOL_DIR: hasSpool ? tempFolder() : "" };
  const { stdout } = await runScript(["--input-type=module", "-e", script], env);
  expect(stdout).toBe(`${event}\n`);
});
