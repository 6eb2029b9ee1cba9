// `npm run stripe-sandbox`: tests Holdfast's assumptions about Stripe in the user's own sandbox.
import { randomBytes } from "node:crypto";
import { checkSandbox } from "../lib/doctor/sandbox.ts";
import { connectSandbox, describeStop, PERMISSIONS_TEXT } from "../lib/doctor/sandbox-access.ts";
import { isSandboxKey, stripeSettings } from "../lib/providers/stripe/settings.ts";
import { CliError, runCommand } from "./support/cli.ts";
import { runSandboxChecks } from "./support/sandbox-command.ts";

const OPTIONS = {
  "env-file": { type: "string", help: "load variables from this file; they override the environment" },
  wait: { type: "duration", default: 600_000, help: "how long to wait for each summary or test clock" },
} as const;

const USAGE = `npm run stripe-sandbox -- [options]: tests Holdfast's assumptions about Stripe in your sandbox.
HOLDFAST_STRIPE_KEY must be a test key. The command creates a meter, customers, prices, a coupon and test clocks named
holdfast_check_…, and leaves only the deactivated meter and the prices with their products. Exits with 1 if a check fails.
${PERMISSIONS_TEXT}`;

await runCommand("stripe-sandbox", USAGE, OPTIONS, (options) =>
  runSandboxChecks(options, async (runner, env) => {
    if (!isSandboxKey(stripeSettings(env)?.key ?? ""))
      throw new CliError(
        "HOLDFAST_STRIPE_KEY must be a test key (sk_test_… or rk_test_…); live keys are refused",
      );
    try {
      await checkSandbox({
        ...runner,
        stripe: connectSandbox(env, runner.sleep),
        name: `holdfast_check_${randomBytes(4).toString("hex")}`,
      });
    } catch (error) {
      throw new CliError(describeStop(error));
    }
  }),
);
