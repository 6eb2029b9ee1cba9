// Chooses and configures a stack's sign-in and billing provider: the Kinde tenant in the environment, or the local
// emulator.
import { isLoopbackHost } from "../../lib/emulators/kinde/loopback.ts";
import { browserSettingsErrors } from "../../lib/doctor/variables.ts";
import { operatorJwks } from "../../lib/server/auth/operator-token.ts";
import {
  originError,
  type KindeEnvironment,
  readKindeEnvironment,
  signInVariables,
} from "../../lib/providers/kinde/environment.ts";
import { isLoopback } from "../../lib/shared/loopback.ts";
import { shortLinkSettingsOf } from "../../lib/rules/links/short-links.ts";
import { CliError } from "../support/cli.ts";
import type { Secrets } from "./secrets.ts";
import { localUrl } from "./processes.ts";

/** The client IDs of the emulator's two applications. Each installation generates its own secrets for them. */
const EMULATOR_CLIENT_ID = "holdfast-web";
const EMULATOR_M2M_CLIENT_ID = "holdfast-m2m";

export interface KindeStack {
  /** The emulator's port and environment, or null if no emulator is started, as with a real tenant. */
  readonly emulator: { readonly port: number; readonly env: Record<string, string> } | null;
  readonly issuerUrl: string;
  readonly siteUrl: string;
  /** The base URL of short links: HOLDFAST_SHORT_URL, or else the site's URL. */
  readonly shortUrl: string;
  /** The web server's variables, mainly for the sign-in library. */
  readonly webEnv: Record<string, string>;
  /** The Convex functions' variables, for the provider's client. On an external deployment, the operator must set them. */
  readonly functionsEnv: Record<string, string>;
}

export interface KindeStackOptions {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly secrets: Secrets;
  readonly host: string;
  readonly port: number;
  readonly kindePort: number;
  /** The URL of an external Convex deployment, or null for the embedded engine. */
  readonly convexUrl: string | null;
  /** No pages and no sign-in. A configured tenant is still used for billing. */
  readonly apiOnly?: boolean;
  /** Operators sign in with the operator key. A configured tenant is still used for billing. */
  readonly standalone?: boolean;
  readonly dev?: boolean;
}

export const TENANT_CREDENTIALS = [
  "KINDE_CLIENT_ID",
  "KINDE_CLIENT_SECRET",
  "KINDE_M2M_CLIENT_ID",
  "KINDE_M2M_CLIENT_SECRET",
] as const;

/** Whether a real Kinde tenant is configured, in which case no emulator is started. */
export function hasRealKindeTenant(env: Readonly<Record<string, string | undefined>>): boolean {
  return (env["KINDE_ISSUER_URL"] ?? "") !== "";
}

/** Works out a stack's provider settings. Throws a one-line CliError if the configuration cannot work. */
export function resolveKindeSettings(options: KindeStackOptions): KindeStack {
  return options.standalone ? planStandalone(options) : planProvider(options);
}

function planStandalone(options: KindeStackOptions): KindeStack {
  const stack = planProvider({ ...options, apiOnly: true });
  // The site's origin must be secure, because the sign-in form sends the operator key.
  const problem = originError(stack.siteUrl);
  if (problem !== null) throw new CliError(`the site URL (--site-url or KINDE_SITE_URL) ${problem}`);
  requireReachableDeployment(stack.siteUrl, options.convexUrl);
  const relay = options.convexUrl === null ? "1" : "";
  return {
    ...stack,
    webEnv: { ...stack.webEnv, HOLDFAST_STANDALONE: "1", HOLDFAST_SYNC_RELAY: relay },
    functionsEnv: {
      ...stack.functionsEnv,
      HOLDFAST_OPERATOR_JWKS: operatorJwks(options.secrets.serverSecret),
    },
  };
}

function requireReachableDeployment(siteUrl: string, convexUrl: string | null): void {
  const [unreached] = browserSettingsErrors({ KINDE_SITE_URL: siteUrl, CONVEX_URL: convexUrl ?? "" });
  if (unreached === undefined) return;
  throw new CliError(`${unreached.message}; use a public https URL, or unset it to use the embedded engine`);
}

function planProvider(options: KindeStackOptions): KindeStack {
  if (hasRealKindeTenant(options.env)) return planTenant(options);
  const credentials = TENANT_CREDENTIALS.filter((name) => (options.env[name] ?? "") !== "");
  if (credentials.length > 0) {
    throw new CliError(
      `KINDE_ISSUER_URL is not set, but Kinde credentials are (${credentials.join(", ")}): ` +
        "set the issuer, or unset them to use the passwordless emulator",
    );
  }
  return options.apiOnly ? planNoProvider(options) : planEmulator(options);
}

function planNoProvider({ env, port }: KindeStackOptions): KindeStack {
  const siteUrl = env["KINDE_SITE_URL"] || `http://localhost:${port}`;
  const shared = { KINDE_ISSUER_URL: "", KINDE_SITE_URL: siteUrl };
  return {
    emulator: null,
    issuerUrl: "",
    siteUrl,
    shortUrl: shortUrlOf(env, siteUrl),
    webEnv: shared,
    functionsEnv: shared,
  };
}

function emulatorSiteUrl({ env, port }: KindeStackOptions): string {
  const siteUrl = env["KINDE_SITE_URL"];
  if (!siteUrl) return `http://localhost:${port}`;
  if (URL.canParse(siteUrl) && !isLoopback(new URL(siteUrl).hostname)) {
    throw new CliError(
      "KINDE_SITE_URL is a public address, where the passwordless emulator would let anyone sign in: " +
        "set KINDE_ISSUER_URL and the other KINDE_* variables of a tenant, use --standalone or --api-only, or unset the site URL",
    );
  }
  const problem = originError(siteUrl);
  if (problem !== null) throw new CliError(`KINDE_SITE_URL ${problem}`);
  return siteUrl;
}

function planTenant({ env, port, convexUrl, apiOnly, dev }: KindeStackOptions): KindeStack {
  const siteUrl = env["KINDE_SITE_URL"] || `http://localhost:${port}`;
  const given = { ...env, KINDE_SITE_URL: siteUrl };
  const result = readKindeEnvironment(given);
  if (result.kind === "faulty") {
    throw new CliError(result.faults.map(({ message }) => message).join("; "));
  }
  if (!apiOnly) requireReachableDeployment(siteUrl, convexUrl);
  const relays = convexUrl === null && !apiOnly && siteUrl.startsWith("https:");
  if (relays && dev && !isLoopback(new URL(siteUrl).hostname)) {
    throw new CliError("--dev cannot serve the embedded engine at a public KINDE_SITE_URL; use npm start");
  }
  const { KINDE_API_AUDIENCE: apiAudience } = env;
  return {
    emulator: null,
    issuerUrl: result.settings.issuerUrl,
    siteUrl,
    shortUrl: shortUrlOf(env, siteUrl),
    webEnv: {
      ...webEnv(result.settings),
      ...signInVariables(given),
      HOLDFAST_SYNC_RELAY: relays && !dev ? "1" : "",
    },
    functionsEnv: {
      ...functionsEnv(result.settings),
      ...(apiAudience === undefined ? {} : { KINDE_API_AUDIENCE: apiAudience }),
    },
  };
}

function planEmulator(options: KindeStackOptions): KindeStack {
  const { secrets, host, port, kindePort, convexUrl } = options;
  if (convexUrl !== null && !isLoopback(new URL(convexUrl).hostname)) {
    throw new CliError(
      "a remote CONVEX_URL cannot reach the local Kinde emulator: set KINDE_ISSUER_URL and the other " +
        "KINDE_* variables of a tenant, or set CONVEX_URL= (empty) to use the embedded engine",
    );
  }
  if (!isLoopbackHost(host)) {
    throw new CliError(
      `--host ${host} would let anyone sign in as any user, because the Kinde emulator has no ` +
        "passwords: set KINDE_ISSUER_URL and the other KINDE_* variables of a tenant, use --standalone or --api-only, or " +
        "omit --host",
    );
  }
  const settings: KindeEnvironment = {
    // Give the emulator a different host name from the app's. Cookies ignore ports, so the two would otherwise share
    // their cookies.
    issuerUrl: `http://127.0.0.1:${kindePort}`,
    siteUrl: emulatorSiteUrl(options),
    clientId: EMULATOR_CLIENT_ID,
    clientSecret: secrets.kindeClientSecret,
    m2mClientId: EMULATOR_M2M_CLIENT_ID,
    m2mClientSecret: secrets.kindeM2mSecret,
  };
  const { KINDE_EMULATOR_TOKEN_LIFE_SECONDS: tokenLife, KINDE_EMULATOR_WEBHOOK_TIME_SCALE: timeScale } =
    options.env;
  return {
    emulator: {
      port: kindePort,
      env: {
        KINDE_SITE_URL: settings.siteUrl,
        KINDE_CLIENT_ID: settings.clientId,
        KINDE_CLIENT_SECRET: settings.clientSecret,
        KINDE_M2M_CLIENT_ID: settings.m2mClientId,
        KINDE_M2M_CLIENT_SECRET: settings.m2mClientSecret,
        KINDE_EMULATOR_CONTROL_KEY: secrets.kindeControlKey,
        KINDE_EMULATOR_WEBHOOK_URL: `${localUrl(host, port)}/api/webhooks/kinde`,
        ...(tokenLife === undefined ? {} : { KINDE_EMULATOR_TOKEN_LIFE_SECONDS: tokenLife }),
        ...(timeScale === undefined ? {} : { KINDE_EMULATOR_WEBHOOK_TIME_SCALE: timeScale }),
      },
    },
    issuerUrl: settings.issuerUrl,
    siteUrl: settings.siteUrl,
    shortUrl: shortUrlOf(options.env, settings.siteUrl),
    webEnv: {
      ...webEnv(settings),
      // Ignore the environment's values, which may be left over from a real tenant.
      ...signInVariables({ KINDE_SITE_URL: settings.siteUrl }),
      // These let operators inject faults into the emulator (lib/server/backend/emulator-control.ts).
      KINDE_EMULATOR_CONTROL_URL: settings.issuerUrl,
      KINDE_EMULATOR_CONTROL_KEY: secrets.kindeControlKey,
    },
    // Clear KINDE_API_AUDIENCE. The emulator accepts only its own audience, so a value left over from a real tenant
    // would fail every call.
    functionsEnv: {
      ...functionsEnv(settings),
      KINDE_API_AUDIENCE: "",
      HOLDFAST_CURRENCY: options.env["HOLDFAST_CURRENCY"] || "USD",
    },
  };
}

function shortUrlOf(env: KindeStackOptions["env"], siteUrl: string): string {
  try {
    return shortLinkSettingsOf(env["HOLDFAST_SHORT_URL"], siteUrl).baseUrl;
  } catch (error) {
    throw new CliError(error instanceof Error ? error.message : String(error));
  }
}

function webEnv(settings: KindeEnvironment): Record<string, string> {
  return {
    KINDE_ISSUER_URL: settings.issuerUrl,
    KINDE_CLIENT_ID: settings.clientId,
    KINDE_CLIENT_SECRET: settings.clientSecret,
    KINDE_SITE_URL: settings.siteUrl,
  };
}

function functionsEnv(settings: KindeEnvironment): Record<string, string> {
  return {
    // The functions need the site's URL to reject short links that point back to it.
    KINDE_SITE_URL: settings.siteUrl,
    KINDE_ISSUER_URL: settings.issuerUrl,
    KINDE_M2M_CLIENT_ID: settings.m2mClientId,
    KINDE_M2M_CLIENT_SECRET: settings.m2mClientSecret,
  };
}

/**
 * Placeholder variables for `next build`, because the sign-in library does not load without them. They do not end up in
 * the build: the running server reads its own environment.
 */
export const BUILD_ENV: Readonly<Record<string, string>> = {
  KINDE_ISSUER_URL: "http://127.0.0.1",
  KINDE_CLIENT_ID: "build",
  KINDE_CLIENT_SECRET: "build".repeat(10),
  KINDE_SITE_URL: "http://localhost",
};
