// `npm run kinde-sandbox`: tests Holdfast's assumptions about Kinde on one test customer of the user's own tenant.
import { KindeSandboxError } from "../lib/doctor/kinde-sandbox/run.ts";
import { checkKindeTenant } from "../lib/doctor/kinde-sandbox/tenant.ts";
import type { CheckRunner } from "../lib/doctor/sandbox-run.ts";
import { createKindeClient, type KindeClient } from "../lib/providers/kinde/client.ts";
import { KindeSettingsError } from "../lib/providers/kinde/settings.ts";
import { FEATURE_TOKENS } from "../lib/rules/billing/features.ts";
import { CliError, runCommand, usageError } from "./support/cli.ts";
import { runSandboxChecks } from "./support/sandbox-command.ts";

const OPTIONS = {
  customer: {
    type: "string",
    multiple: true,
    help: "the test customer's user id (kp_…) or organization code (org_…)",
  },
  feature: { type: "string", default: FEATURE_TOKENS, help: "the key of the metered feature to write to" },
  plan: { type: "string", help: "the key of a second plan to move the customer to" },
  overwrite: {
    type: "boolean",
    help: "also test a meter that has usage, and write its total back afterwards",
  },
  "dry-run": { type: "boolean", help: "only print what would be written" },
  "env-file": { type: "string", help: "load variables from this file; they override the environment" },
  wait: { type: "duration", default: 30_000, help: "how long to wait for Kinde to show each change" },
} as const;

const USAGE = `npm run kinde-sandbox -- --customer ID [options]: tests Holdfast's assumptions about Kinde on one test customer.
It reads KINDE_ISSUER_URL, KINDE_M2M_CLIENT_ID, KINDE_M2M_CLIENT_SECRET and KINDE_API_AUDIENCE, and writes small totals to one meter.
--plan needs the scope create:billing_agreements, and Kinde can invoice that plan's fee. Exits with 1 if a check fails.`;

function connect(
  env: Readonly<Record<string, string | undefined>>,
  { nowMs, sleep }: CheckRunner,
): KindeClient {
  const required = (name: string): string => {
    if (!env[name]) throw new CliError(`${name} is not set`);
    return env[name];
  };
  return createKindeClient({
    issuerUrl: required("KINDE_ISSUER_URL"),
    clientId: required("KINDE_M2M_CLIENT_ID"),
    clientSecret: required("KINDE_M2M_CLIENT_SECRET"),
    audience: env["KINDE_API_AUDIENCE"] || undefined,
    // The client keeps its token in memory, which is enough for one run.
    tokenStore: { read: () => Promise.resolve(null), write: () => Promise.resolve() },
    nowMs,
    sleep,
    random: Math.random,
  });
}

await runCommand("kinde-sandbox", USAGE, OPTIONS, (options) => {
  const { customer: ownerId = "", feature: featureKey, plan: planKey } = options;
  if (!/^(kp|org)_\w+$/.test(ownerId))
    throw usageError("--customer must be one Kinde user id (kp_…) or organization code (org_…)");
  const request = {
    ownerId,
    featureKey,
    planKey,
    mayOverwrite: options.overwrite,
    isDryRun: options["dry-run"],
  };
  return runSandboxChecks(options, async (runner, env) => {
    try {
      await checkKindeTenant({ ...runner, kinde: connect(env, runner), say: console.log }, request);
    } catch (error) {
      if (error instanceof KindeSandboxError || error instanceof KindeSettingsError)
        throw new CliError(error.message);
      throw error;
    }
  });
});
