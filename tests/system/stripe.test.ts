import { readFileSync } from "node:fs";
import { pathToFileURL } from "node:url";
import { transform } from "esbuild";
import { expect, onTestFinished, test } from "vitest";
import { runStack, tempFolder } from "../helpers/running-stack.ts";
import { serveStripe } from "../../lib/emulators/stripe/server.ts";
import { PLANS } from "../helpers/stripe-shop.ts";
import { runScript } from "../scripts/run-script.ts";
import { sizeForRun } from "../helpers/size.ts";

const WAIT = { timeout: 30_000, interval: 250 };

const guide = readFileSync("docs/subscriptions.md", "utf8");
const example = /```ts\n(.*?)```/s
  .exec(guide)![1]!
  .replace("@holdfast/sdk", pathToFileURL("lib/sdk/index.ts").href);
const { code } = await transform(example, { loader: "ts" });

test.each(sizeForRun(["--standalone"], ["--api-only", "--standalone"]))(
  "with %s, the guide's steps sell a plan and a pack",
  { timeout: 180_000 },
  async (mode) => {
    const { stripe, env, deliver, close } = await serveStripe();
    onTestFinished(close);
    const dataDir = tempFolder();
    const { url, operator } = await runStack(dataDir, [mode], env);
    await operator("/price-list", { plans: PLANS }, "PUT");
    await operator("/packs/small", { units: 500, amount: "10", currency: "USD" }, "PUT");
    const sync = (...more: string[]) =>
      runScript(["scripts/holdfast.mjs", "stripe-sync", "--url", url, "--data-dir", dataDir, ...more]);
    expect(await sync("--dry-run")).toMatchObject({
      status: 0,
      stdout: expect.stringContaining("+ fee: new"),
    });
    expect(stripe.prices).toEqual([]);
    expect(await sync()).toMatchObject({ status: 0, stderr: "" });

    const backendEnv = {
      HOLDFAST_URL: url,
      HOLDFAST_API_KEY: (await operator("/service-keys", {})).json.secret,
    };
    const run = async (calls: string) => {
      const result = await runScript(
        ["--input-type=module", "--eval", `${code}; console.log(JSON.stringify([${calls}]))`],
        backendEnv,
      );
      expect(result).toMatchObject({ status: 0 });
      return JSON.parse(result.stdout);
    };
    const [{ customer }, plan, pack] = await run(
      `await signUp("acme", "a@example.com"), await choose("acme", "pro"), await topUp("acme")`,
    );
    for (const session of [plan, pack]) stripe.complete(session.url.split("/").at(-1));
    expect(new Set(await deliver(url))).toEqual(new Set([200]));
    const statuses = async () =>
      new Set((await operator("/ops/events")).json.events.map(({ status }: { status: string }) => status));
    await expect.poll(statuses, WAIT).toEqual(new Set(["applied"]));
    expect(
      await run(
        `await holdfast.usage.get({ customer: "acme" }), await choose("acme", "max"), await choose("acme", "free"), await manageCards("acme")`,
      ),
    ).toMatchObject([
      { accountId: customer.accountId, prepaidUnits: 500 },
      { customer: { plan: "max" } },
      { customer: { nextPlan: { plan: "free" } } },
      { url: expect.any(String) },
    ]);

    const move = ["--move-subscribers", "--plan", "max", "--dry-run", "--version"];
    await operator("/plans/max", { fee: { amount: "777" } }, "PATCH");
    expect(await sync(...move, "1")).toMatchObject({ status: 0, stdout: expect.stringContaining('"acme"') });
    expect(await sync(...move, "2")).toMatchObject({
      status: 0,
      stdout: expect.not.stringContaining("acme"),
    });
    const { stdout } = await sync(...move, "1");
    expect(stdout).toContain("no Cancel button");
    const confirmed = [
      "--move-subscribers",
      "--plan",
      "max",
      "--confirm",
      /--confirm (\S+)/.exec(stdout)![1]!,
    ];
    await operator("/plans/max", { fee: { amount: "7770" } }, "PATCH");
    expect(await sync(...confirmed)).toMatchObject({
      status: 1,
      stderr: expect.stringContaining("since the preview"),
    });
    await operator("/plans/max", { fee: { amount: "777" } }, "PATCH");
    expect(await sync(...confirmed)).toMatchObject({
      status: 0,
      stdout: expect.stringContaining("1 scheduled"),
    });
    expect(await sync(...move, "9")).toMatchObject({ status: 1 });
    expect(await sync("--version", "1")).toMatchObject({ status: 2 });
  },
);

test("with --offline, an event is stored and Stripe is not read", { timeout: 120_000 }, async () => {
  const { stripe, env, deliver, close } = await serveStripe();
  onTestFinished(close);
  const { url, operator } = await runStack(tempFolder(), ["--api-only", "--offline"], env);
  stripe.emit("charge.refunded", { payment_intent: "pi_1" });
  expect(await deliver(url)).toEqual([200]);
  await expect
    .poll(async () => (await operator("/ops/events")).json.events, WAIT)
    .toMatchObject([{ status: "failed" }]);
  expect(stripe.counts).toMatchObject({ reads: 0, writes: 0 });
});
