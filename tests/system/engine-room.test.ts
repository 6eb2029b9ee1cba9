import { expect, test } from "vitest";
import { lastLine, runScript } from "../scripts/run-script.ts";

const run = (...args: string[]) => runScript(["scripts/engine-room.ts", ...args]);
const TIMEOUT_MS = 60_000;

const PIPELINE = { plan: "pro", balance: 500, receipts: 9, stored: 3, copies: 6, grants: 1, ignored: 1 };

test(
  "npm run engine-room prints each step, the final balances of 2,950 and 500, and the figures as JSON",
  async () => {
    const { status, stdout } = await run("--json");
    expect(status).toBe(0);
    const result = JSON.parse(lastLine(stdout));
    expect(result.pipeline).toEqual(PIPELINE);
    expect(result.naive).toMatchObject({ plan: "pro", balance: 2_950 });
    expect(result.naive.afterEach).toHaveLength(9);
    expect(result.naive.afterEach[1]).toEqual({ plan: "pro", balance: 10 });
    expect(result.naive.afterEach[6]).toEqual({ plan: "free", balance: 1_970 });
    const lines = stdout.split("\n");
    expect(lines).toEqual(
      expect.arrayContaining(["naive: Pro with 2,950 credits", "pipeline: Pro with 500 credits"]),
    );
    const stopped = lines.find((line) => line.trimStart().startsWith("2 "));
    expect(stopped).toMatch(/plan change to Pro \* +Pro +10 +Free +10 +stored; rolled back/);
  },
  TIMEOUT_MS,
);

test(
  "--shuffle uses another order that depends only on the seed, and the pipeline's result is unchanged",
  async () => {
    const [one, again] = await Promise.all([run("--shuffle", "7", "--json"), run("--shuffle=7", "--json")]);
    expect([one.status, again.status]).toEqual([0, 0]);
    expect(again.stdout).toBe(one.stdout);
    expect(JSON.parse(lastLine(one.stdout)).pipeline).toEqual(PIPELINE);
    expect(one.stdout).toContain("seed 7");
  },
  TIMEOUT_MS,
);

test("an invalid seed is refused with a one-line error", async () => {
  const { status, stderr } = await run("--shuffle", "tomorrow");
  expect({ status, stderr }).toEqual({
    status: 2,
    stderr: 'engine-room: --shuffle must be a whole number, not "tomorrow"\n',
  });
});
