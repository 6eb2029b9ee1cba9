import type { SettingsError } from "../providers/kinde/environment.ts";
import { configuredKindePlans } from "../providers/kinde/plans.ts";
import { shortLinkSettingsOf } from "../rules/links/short-links.ts";
import { gatewaySettingsOf } from "./gateway/settings.ts";
import { modelProblems } from "./model-jobs/settings.ts";
import { countryHeaderError } from "./redirect/country-header.ts";
import { readThrottleSettings } from "./redirect/throttle-settings.ts";

/** Validates the web server's settings, other than the provider's and the inbox's. Values are never shown. */

type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Returns one message per invalid variable. `npm start` sets these variables itself, but a plain `next start` needs
 * them.
 */
export function serverSettingsErrors(env: Environment): SettingsError[] {
  const problems = {
    CONVEX_URL: convexUrlError(env["CONVEX_URL"]?.trim() ?? ""),
    HOLDFAST_SERVER_SECRET: env["HOLDFAST_SERVER_SECRET"]?.trim() ? null : "is not set",
    HOLDFAST_SHORT_URL: shortUrlError(env["HOLDFAST_SHORT_URL"] ?? ""),
    HOLDFAST_COUNTRY_HEADER: countryHeaderError(env),
    ...modelProblems(env),
    ...gatewaySettingsOf(env).problems,
  };
  return Object.entries(problems)
    .flatMap(([variable, problem]) =>
      problem === null ? [] : [{ variable, message: `${variable} ${problem}` }],
    )
    .concat(readThrottleSettings(env).errors, kindePlanErrors(env));
}

function kindePlanErrors(env: Environment): SettingsError[] {
  try {
    configuredKindePlans(env);
    return [];
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    return [{ variable: "HOLDFAST_KINDE_PLANS", message: error.message }];
  }
}

function convexUrlError(value: string): string | null {
  if (value === "") return "is not set";
  if (!URL.canParse(value) || !/^https?:$/.test(new URL(value).protocol))
    return "is not an http or https URL";
  // Convex's clients append their paths without removing a slash.
  return value.endsWith("/") ? "must not end with a slash" : null;
}

/** Validates the URL with the parser that redirects use. Otherwise an invalid URL would fail only at the first click. */
function shortUrlError(value: string): string | null {
  if (value === "") return null;
  try {
    shortLinkSettingsOf(value, undefined);
    return null;
  } catch {
    return "must be an http or https base URL without a query";
  }
}
