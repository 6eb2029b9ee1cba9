// The doctor's Stripe checks. The deployment runs them, because it has the key and the features.
import { join } from "node:path";
import type { SecretPlaces } from "../../lib/doctor/convex-commands.ts";
import { skipped, type Step } from "../../lib/doctor/report.ts";
import { lockOwner } from "../../lib/shared/file-lock.ts";
import { stripeSettings } from "../../lib/stripe/settings.ts";
import { CliError } from "./cli.mjs";
import { callAsOperator } from "./convex-call.ts";

interface Installation {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly dataDir: string;
  readonly serverSecret: string | null;
  readonly operatorKey: string | null;
  readonly places: SecretPlaces;
  readonly timeoutMs: number;
}

/** No steps if Stripe is not in use. Without a running deployment, only a key in the environment can be checked. */
export async function stripeSteps(installation: Installation): Promise<Step[]> {
  const { env, dataDir, serverSecret, operatorKey, places, timeoutMs } = installation;
  const url = env["CONVEX_URL"] || lockOwner(join(dataDir, "supervisor.lock"))?.note["engineUrl"];
  if (typeof url === "string" && url !== "" && serverSecret !== null && operatorKey !== null) {
    try {
      const secrets = { serverSecret, operatorKey, ...places };
      const signal = AbortSignal.timeout(2 * timeoutMs);
      return (await callAsOperator(
        url.replace(/\/$/, ""),
        "action",
        "stripe:check",
        {},
        secrets,
        signal,
      )) as Step[];
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
      return [{ name: "Stripe", ...skipped(error.message) }];
    }
  }
  if (stripeSettings(env) === null) return [];
  const { checkStripe } = await import("../../lib/stripe/doctor.ts");
  return await checkStripe(env, null);
}
