// `npm run doctor`: checks a configured Kinde tenant and Convex deployment step by step, and suggests fixes. It changes
// nothing, apart from requesting tokens from the tenant, so it is safe to run at any time. It prints no secrets.
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { createProbe } from "../lib/doctor/probe.ts";
import { skipped, type DoctorStep, stepText, summarize } from "../lib/doctor/report.ts";
import { runDoctor } from "../lib/doctor/run.ts";
import { isLocalOnly } from "../lib/doctor/variables.ts";
import { type Parsed, runCommand, usageError } from "./support/cli.ts";
import { readEnvFile, unknownVariableWarnings } from "./stack/env-file.ts";
import { ENV_SECRET_SOURCE } from "./stack/secrets.ts";
import { readMeteredFeatures, runDeploymentChecks } from "./support/deployment-doctor.ts";

const OPTIONS = {
  "env-file": { type: "string", help: "load variables from this file; they override the environment" },
  "data-dir": {
    type: "string",
    default: ".holdfast",
    help: "directory containing the server secret and operator key",
  },
  "site-url": { type: "url", help: "public URL of the server; overrides KINDE_SITE_URL" },
  timeout: { type: "duration", default: 10_000, help: "timeout for each request" },
  "api-only": { type: "boolean", help: "check a server that runs with --api-only and needs no tenant" },
  standalone: { type: "boolean", help: "check a server that runs with --standalone and needs no tenant" },
  json: { type: "boolean", help: "print the results as JSON only" },
} as const;

const USAGE = `npm run doctor -- [options]: checks your Kinde tenant, Convex deployment, Stripe meters and model prices.
Reads the same KINDE_* variables, CONVEX_URL and --env-file as npm start, but KINDE_SITE_URL has no default.
The "site" check needs a running server. Exits with 1 if any check fails.
If none of the variables is set, the installation uses the local Kinde emulator and only Stripe and prices are checked.`;

const LOCAL =
  "neither KINDE_* nor CONVEX_URL is set, and a local installation with the Kinde emulator needs no checks";
const NO_SITE = "the address of the server is unknown; pass --site-url or set KINDE_SITE_URL to check it";

async function main(options: Parsed<typeof OPTIONS>): Promise<number> {
  const file = options["env-file"];
  const env = { ...process.env, ...(file === undefined ? {} : readEnvFile(file)) };
  if (options["site-url"] !== undefined) env["KINDE_SITE_URL"] = options["site-url"];
  const [mode, otherMode] = (["api-only", "standalone"] as const).filter((flag) => options[flag]);
  if (otherMode !== undefined) throw usageError("--standalone cannot be combined with --api-only");
  for (const warning of unknownVariableWarnings(env)) console.error(`doctor: ${warning}`);
  const dataDir = resolve(options["data-dir"]);
  // As in `npm start`, HOLDFAST_SERVER_SECRET applies only to an external Convex deployment, not to the embedded
  // engine.
  const givenSecret = env["CONVEX_URL"] ? env["HOLDFAST_SERVER_SECRET"] : undefined;
  const secrets = {
    serverSecret: givenSecret || secretIn(dataDir, "server-secret"),
    operatorKey: secretIn(dataDir, "operator-key"),
    places: {
      serverSecretPlace: givenSecret ? ENV_SECRET_SOURCE : join(dataDir, "server-secret"),
      operatorKeyFile: join(dataDir, "operator-key"),
    },
  };
  const onStep = (step: DoctorStep) => {
    if (!options.json) console.log(stepText(step));
  };
  const isLocal = file === undefined && isLocalOnly(env);
  const probe = createProbe(fetch, options.timeout);
  const installation = { env, dataDir, ...secrets, timeoutMs: options.timeout };
  const readFeatures = () => readMeteredFeatures(installation);
  const steps = isLocal
    ? []
    : await runDoctor({ env, ...secrets, probe, nowMs: Date.now(), mode, readFeatures, onStep });
  const deployed = await runDeploymentChecks(installation);
  if (isLocal && deployed.length === 0) {
    const reason = mode === undefined ? LOCAL : NO_SITE;
    steps.push({ name: "tenant and deployment", ...skipped(reason) });
    console.log(options.json ? JSON.stringify({ ...summarize(steps), steps }, null, 2) : sentence(reason));
    return 0;
  }
  for (const step of deployed) onStep(step);
  steps.push(...deployed);
  const summary = summarize(steps);
  if (options.json) console.log(JSON.stringify({ ...summary, steps }, null, 2));
  else console.log(`\n${summary.ok} ok, ${summary.failed} failed, ${summary.skipped} skipped`);
  return summary.failed === 0 ? 0 : 1;
}

const sentence = (text: string): string => `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;

/** Reads a secret from the data directory. Returns null if `npm start` has not created it yet, and never creates it. */
function secretIn(dataDir: string, name: string): string | null {
  try {
    return readFileSync(join(dataDir, name), "utf8").trim() || null;
  } catch {
    return null;
  }
}

await runCommand("doctor", USAGE, OPTIONS, main);
