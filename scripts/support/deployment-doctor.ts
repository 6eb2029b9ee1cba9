// The checks of Stripe, model prices and database growth for `npm run doctor`. They call the running deployment,
// because it stores the Stripe key, the features and the models.
import { join } from "node:path";
import type { SecretLocations } from "../../lib/doctor/convex-commands.ts";
import { growthSteps } from "../../lib/doctor/growth.ts";
import { priceSteps } from "../../lib/doctor/prices.ts";
import { skipped, type DoctorStep } from "../../lib/doctor/report.ts";
import type { Model } from "../../lib/rules/gateway/model.ts";
import { lockOwner } from "../../lib/shared/file-lock.ts";
import { stripeSettings } from "../../lib/providers/stripe/settings.ts";
import { ENGINE_FILE } from "../backup/files.ts";
import { CliError } from "./cli.ts";
import { callAsOperator } from "./convex-call.ts";

interface Installation {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly dataDir: string;
  readonly serverSecret: string | null;
  readonly operatorKey: string | null;
  readonly places: SecretLocations;
  readonly timeoutMs: number;
}

type Call = (type: "query" | "action", path: string) => Promise<unknown>;

/** Returns null if no deployment is running, or its secrets are missing. */
function connect({ env, dataDir, serverSecret, operatorKey, places, timeoutMs }: Installation): Call | null {
  const url = env["CONVEX_URL"] || lockOwner(join(dataDir, "supervisor.lock"))?.note["engineUrl"];
  if (typeof url !== "string" || url === "" || serverSecret === null || operatorKey === null) return null;
  const secrets = { serverSecret, operatorKey, ...places };
  return (type, path) =>
    callAsOperator(url.replace(/\/$/, ""), type, path, {}, secrets, AbortSignal.timeout(2 * timeoutMs));
}

/** Reads the keys of the metered features. `runDeploymentChecks` reports a deployment that does not respond. */
export async function readMeteredFeatures(installation: Installation): Promise<string[] | undefined> {
  try {
    const listed = (await connect(installation)?.("query", "catalog:features")) as
      | { features: { key: string; kind?: "quantity" }[] }
      | undefined;
    return listed?.features.filter(({ kind }) => kind === undefined).map(({ key }) => key);
  } catch (error) {
    if (error instanceof CliError) return undefined;
    throw error;
  }
}

/**
 * Runs the checks, and skips features that are not in use. Without a running deployment, it can check only a Stripe key
 * in the environment.
 */
export async function runDeploymentChecks(installation: Installation): Promise<DoctorStep[]> {
  const { env, dataDir } = installation;
  const call = connect(installation);
  if (call !== null) {
    let name = "Stripe";
    const steps: DoctorStep[] = [];
    try {
      steps.push(...((await call("action", "stripe:check")) as DoctorStep[]));
      name = "model prices";
      steps.push(...(await priceSteps((await call("query", "gateway:models")) as Model[], Date.now())));
      name = "database growth";
      if (!env["CONVEX_URL"]) {
        const sinceMs = (await call("query", "billing/archives:historyStart")) as number | null;
        steps.push(...(await growthSteps(join(dataDir, ENGINE_FILE), sinceMs, Date.now())));
      }
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
      steps.push({ name, ...skipped(error.message) });
    }
    return steps;
  }
  if (stripeSettings(env) === null) return [];
  const { checkStripe } = await import("../../lib/doctor/stripe.ts");
  return await checkStripe(env, null);
}
