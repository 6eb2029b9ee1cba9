import type { SettingsFault } from "../providers/kinde/environment.ts";
import { configuredKindePlans } from "../providers/kinde/plans.ts";
import { shortLinksFrom } from "../rules/links/short-links.ts";
import { gatewaySettingsOf } from "./gateway/settings.ts";
import { modelProblems } from "./model-jobs/settings.ts";
import { readThrottleSettings } from "./redirect/throttle-settings.ts";

/** The settings of the web server that are neither the provider's nor the inbox's. No value is shown. */

type Environment = Readonly<Record<string, string | undefined>>;

/** Everything that is wrong, one line each. `npm start` sets them all itself; a bare `next start` is given them. */
export function serverFaults(env: Environment): SettingsFault[] {
  const problems = {
    CONVEX_URL: judgeConvexUrl(env["CONVEX_URL"]?.trim() ?? ""),
    HOLDFAST_SERVER_SECRET: env["HOLDFAST_SERVER_SECRET"]?.trim() ? null : "is not set",
    HOLDFAST_SHORT_URL: judgeShortUrl(env["HOLDFAST_SHORT_URL"] ?? ""),
    ...modelProblems(env),
    ...gatewaySettingsOf(env).problems,
  };
  return Object.entries(problems)
    .flatMap(([variable, problem]) =>
      problem === null ? [] : [{ variable, message: `${variable} ${problem}` }],
    )
    .concat(readThrottleSettings(env).faults, kindePlanFaults(env));
}

function kindePlanFaults(env: Environment): SettingsFault[] {
  try {
    configuredKindePlans(env);
    return [];
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    return [{ variable: "HOLDFAST_KINDE_PLANS", message: error.message }];
  }
}

function judgeConvexUrl(value: string): string | null {
  if (value === "") return "is not set";
  if (!URL.canParse(value) || !/^https?:$/.test(new URL(value).protocol))
    return "is not an http or https URL";
  // Convex's clients put their paths behind it as it is.
  return value.endsWith("/") ? "must not end with a slash" : null;
}

/** As the redirects read it, which is at the first click. */
function judgeShortUrl(value: string): string | null {
  if (value === "") return null;
  try {
    shortLinksFrom(value, undefined);
    return null;
  } catch {
    return "must be an http or https base URL without a query";
  }
}
