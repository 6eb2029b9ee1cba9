import { spawn } from "node:child_process";
import { once } from "node:events";
import { isbot } from "isbot";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { type FakeClickApi, FAKE_OPERATOR_KEY, startFakeClickApi } from "../scripts/fake-clicks.ts";
import { lastLine, runScript } from "../scripts/run-script.ts";

let fake: FakeClickApi;
beforeEach(async () => {
  fake = await startFakeClickApi();
});
afterEach(() => fake.close());

const load = (code: string, ...argv: string[]) => {
  const to = ["--url", fake.url, "--operator-key", FAKE_OPERATOR_KEY, "--drain-timeout", "1s", "--json"];
  return runScript(["scripts/load.mjs", code, ...to, ...argv]);
};

describe("a load run of clicks", () => {
  test("5,000 clicks, 100 at a time, give matching ledger, sent and meter totals of 5,000", async () => {
    const run = await load("new", "--clicks", "5000", "--concurrency", "100");
    expect(run).toMatchObject({ status: 0, stderr: "" });
    expect(JSON.parse(lastLine(run.stdout))).toEqual({
      sent: 5000,
      redirected: 5000,
      recorded: 5000,
      billable: 5000,
      lost: 0,
      seconds: expect.any(Number),
      clicksPerSecond: expect.any(Number),
      p50Ms: expect.any(Number),
      p95Ms: expect.any(Number),
      p99Ms: expect.any(Number),
      ledger: 5000,
      reported: 5000,
      meter: 5000,
      isAtProvider: false,
      verdict: "match",
    });
    expect(run.stdout).toMatch(/recorded +5000\n/);
    for (const agent of fake.agents) expect(isbot(agent)).toBe(false);
  });

  test("creates an account, a key and a link, opens its connections, and revokes its key", async () => {
    await load("new", "--clicks", "3");
    expect(fake.seen).toEqual([
      "POST /ops/emulator/users",
      "POST /accounts",
      "POST /accounts/a1/keys",
      "POST /links",
      "GET /usage/entries?limit=1",
      ...Array.from({ length: 3 }, () => "GET /health"),
      "GET /usage/entries?limit=1",
      expect.stringContaining("format=ndjson"),
      "POST /ops/report",
      "POST /ops/reconcile",
      "DELETE /accounts/a1/keys/k1",
    ]);
  });

  test("uses an existing link, with a temporary key for its account or with the given API key", async () => {
    expect((await load("sale", "--clicks", "3")).status).toBe(0);
    expect(fake.seen.slice(0, 2)).toEqual(["GET /ops/links?code=sale", "POST /accounts/a1/keys"]);
    expect(fake.seen).toContain("DELETE /accounts/a1/keys/k1");
    fake.seen.length = 0;
    expect((await load("sale", "--clicks", "3", "--api-key", "hf_live_own")).status).toBe(0);
    expect(fake.seen.filter((line) => line.includes("/keys"))).toEqual([]);
  });

  test("mentions a provider's meter only if the account has one", async () => {
    const own = await load("new", "--clicks", "3");
    expect(own.stdout).toMatch(/local meter total +3\n/);
    expect(own.stdout).toMatch(/provider's meter +none/);
    expect(own.stdout).not.toContain("sent to the meter");
    fake.isAtProvider = true;
    const run = await load("sale", "--clicks", "3");
    expect(run.stdout).toMatch(/sent to the meter +6\n *provider's meter +6\n/);
  });

  test("waits for clicks that are recorded after their redirects", async () => {
    fake.behind = (read) => (read <= 2 ? 1 : 0);
    const run = await load("new", "--clicks", "20", "--drain-timeout", "20s");
    expect(run).toMatchObject({ status: 0, stderr: "" });
  });

  test("waits beyond its timeout while the ledger grows", async () => {
    fake.behind = (read) => 3 - read;
    const run = await load("new", "--clicks", "20", "--drain-timeout", "1ms");
    expect(run).toMatchObject({ status: 0, stderr: "" });
  });

  test("names the spool if the ledger stops growing while clicks wait there", async () => {
    fake.behind = () => 2;
    const run = await load("new", "--clicks", "20", "--drain-timeout", "1ms");
    expect(run.status).toBe(1);
    expect(run.stderr).toContain(
      "load: 2 redirected clicks are not in the ledger. Clicks still wait in the server's spool",
    );
    expect(run.stderr).not.toContain("HOLDFAST_CLICK_EXEMPT_ADDRESSES");
  });

  test("lists each redirected click that is missing from the ledger, and exits with 1", async () => {
    fake.fate = (number) => (number === 3 || number === 7 ? "lost" : "booked");
    const run = await load("new", "--clicks", "10", "--concurrency", "1");
    expect(run.status).toBe(1);
    expect(JSON.parse(lastLine(run.stdout))).toMatchObject({ redirected: 10, recorded: 8, lost: 2 });
    expect(run.stderr).toMatch(/missing: the click from https:\/\/load\.example\/[0-9a-f]{10}\/3\n/);
    expect(run.stderr).toMatch(/missing: the click from https:\/\/load\.example\/[0-9a-f]{10}\/7\n/);
    expect(run.stderr).toMatch(
      /load: 2 redirected clicks are not in the ledger.*HOLDFAST_CLICK_EXEMPT_ADDRESSES/,
    );
  });

  test("detects a click that is recorded twice, even if another one is lost", async () => {
    fake.fate = (number) => (number === 3 ? "twice" : number === 4 ? "lost" : "booked");
    const run = await load("new", "--clicks", "10", "--concurrency", "1");
    expect(run.status).toBe(1);
    expect(JSON.parse(lastLine(run.stdout))).toMatchObject({ recorded: 10, lost: 1 });
    expect(run.stderr).toContain("load: 1 clicks are in the ledger twice");
  });

  test("fails when clicks are recorded but not billable, and says why", async () => {
    fake.fate = () => "bot";
    const run = await load("new", "--clicks", "10");
    expect(run.status).toBe(1);
    expect(JSON.parse(lastLine(run.stdout))).toMatchObject({ recorded: 10, billable: 0, verdict: "match" });
    expect(run.stderr).toContain("load: 10 clicks are not billable (isbot: Chrome)\n");
    expect(run.stderr).toContain("load: 0 billable, expected 10\n");
    expect((await load("sale", "--clicks", "3")).status).toBe(1);
  });

  test("accepts clicks over the cap for an existing link, but not for a new one", async () => {
    fake.fate = (number) => (number > 5 ? "over_cap" : "booked");
    expect(await load("sale", "--clicks", "8")).toMatchObject({ status: 0, stderr: "" });
    const run = await load("new", "--clicks", "2");
    expect(run.status).toBe(1);
    expect(run.stderr).toContain("load: 0 billable, expected 2\n");
  });

  test("fails when the ledger's total differs from the number of its rows", async () => {
    fake.totalDrift = -4;
    const run = await load("new", "--clicks", "10");
    expect(run).toMatchObject({ status: 1, stderr: "load: 6 in the ledger's total, expected 10\n" });
  });

  test("fails when it is interrupted", async () => {
    const argv = ["new", "--url", fake.url, "--operator-key", FAKE_OPERATOR_KEY, "--clicks", "100000"];
    const child = spawn(process.execPath, ["scripts/load.mjs", ...argv], {
      stdio: ["ignore", "ignore", "pipe"],
    });
    fake.fate = (number) => {
      if (number === 10) child.kill("SIGINT");
      return "booked";
    };
    let stderr = "";
    child.stderr.on("data", (chunk) => (stderr += String(chunk)));
    expect(await once(child, "close")).toEqual([1, null]);
    expect(stderr).toMatch(/^load: interrupted after \d+ of 100000 clicks\n$/);
  });

  test("revokes its temporary key even if the wait for the ledger is abandoned", async () => {
    fake.behind = () => 1;
    const argv = ["new", "--url", fake.url, "--operator-key", FAKE_OPERATOR_KEY, "--clicks", "3"];
    const child = spawn(process.execPath, ["scripts/load.mjs", ...argv], { stdio: "ignore" });
    const ended = once(child, "close");
    await vi.waitFor(() => expect(fake.seen.at(-1)).toContain("format=ndjson"), { timeout: 20_000 });
    child.kill("SIGINT");
    expect(await ended).toEqual([130, null]);
    expect(fake.seen.at(-1)).toBe("DELETE /accounts/a1/keys/k1");
  });

  test("fails when a click is not redirected, and never retries a click", async () => {
    fake.fate = (number) => (number === 2 ? "refused" : number === 5 ? "cut" : "booked");
    const run = await load("new", "--clicks", "10", "--concurrency", "1");
    expect(run.status).toBe(1);
    expect(JSON.parse(lastLine(run.stdout))).toMatchObject({ sent: 10, redirected: 8, recorded: 9, lost: 0 });
    expect(run.stderr).toContain("failed: click 2: returned 503");
    expect(run.stderr).toContain("failed: click 5: no response (ECONNRESET)");
    expect(run.stderr).toContain("load: 2 clicks were not redirected");
  });

  test("fails with the cause when the meter does not match", async () => {
    fake.drift = 2;
    const run = await load("new", "--clicks", "10");
    expect(run.status).toBe(1);
    expect(JSON.parse(lastLine(run.stdout))).toMatchObject({ ledger: 10, meter: 12, verdict: "over_billed" });
    expect(run.stderr).toContain("over_billed: The meter moved");
  });

  test.each([["--clicks", "0"], ["--concurrency", "1001"], ["--jobs", "5"], ["other"]])(
    "refuses %s %s with a one-line error and exit code 2",
    async (...argv) => {
      const run = await load("new", ...argv.filter((word) => typeof word === "string"));
      expect(run.status).toBe(2);
      expect(run.stderr).toMatch(/^load: [^\n]+\n$/);
    },
  );
});
