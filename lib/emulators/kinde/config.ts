import { z } from "zod";
import type { TrialPeriod } from "./periods.ts";
import { MACHINE_SCOPES, type MachineScope, splitOnWhitespace } from "./scopes.ts";
import { TIME_SCALE_MAX, TIME_SCALE_MIN } from "./webhooks-clock.ts";
import { parseWebhookUrl } from "./webhooks-target.ts";

/**
 * The format of a Kinde client secret. Kinde's Next.js SDK rejects any other format, with a 500 response that reveals
 * the secret.
 */
const SECRET = /^[a-zA-Z0-9]{40,60}$/;
const CONTROL_KEY_LENGTH_MIN = 16;
const DAY_SECONDS = 86_400;

export interface EmulatorConfig {
  readonly clientId: string;
  readonly clientSecret: string;
  readonly m2mClientId: string;
  readonly m2mClientSecret: string;
  readonly controlKey: string;
  /** The only origin that browsers may be redirected to, such as "http://localhost:3000". */
  readonly siteOrigin: string;
  readonly tokenLifeSeconds: number;
  /** How long a replaced refresh token stays valid, because several pages in one browser may refresh at the same time. */
  readonly refreshOverlapSeconds: number;
  /**
   * With "same", a refresh returns the current access token while it is valid, as Kinde does. "new" always issues a new
   * token.
   */
  readonly refreshMode: "same" | "new";
  readonly strict: boolean;
  /** The scopes granted to the machine-to-machine application. Defaults to all scopes. */
  readonly machineScopes: readonly MachineScope[];
  /**
   * The URL of the default webhook endpoint, which receives all events without being registered. Null for no default
   * endpoint.
   */
  readonly webhookUrl: string | null;
  /** Multiplies the delays between webhook deliveries. For example, 0.001 makes them a thousand times shorter. */
  readonly webhookTimeScale: number;
  /**
   * How long a webhook delivery waits for a response, in real time. `webhookTimeScale` does not shorten this timeout,
   * because the scale does not speed up the receiver.
   */
  readonly webhookTimeoutMs: number;
  /** Whether webhooks carry an `iss` claim. Kinde's real webhooks reportedly do not. */
  readonly webhookIss: "none" | "tenant";
  /**
   * Whether a plan change continues the customer's billing cycle or starts a new one. Kinde's documentation supports
   * both readings.
   */
  readonly planChange: "same_cycle" | "new_cycle";
  /** What an agreement reports as its period during a trial, which Kinde does not document. */
  readonly trialPeriod: TrialPeriod;
}

/** A setting is missing or invalid. The one-line message names the setting and never shows its value. */
export class ConfigError extends Error {
  readonly code = "config_invalid";
  override readonly name = "ConfigError";
}

const text = z.string({ error: "is missing" }).min(1, "is missing");
const secret = text.regex(SECRET, "must be 40 to 60 letters and digits");
const seconds = (defaultSeconds: number, min: number, max: number) =>
  z
    .string()
    .default(String(defaultSeconds))
    .refine((value) => /^\d{1,9}$/.test(value) && Number(value) >= min && Number(value) <= max, {
      error: `must be a whole number of seconds from ${min} to ${max}`,
    })
    .transform(Number);

const environment = z.object({
  KINDE_CLIENT_ID: text,
  KINDE_CLIENT_SECRET: secret,
  KINDE_M2M_CLIENT_ID: text,
  KINDE_M2M_CLIENT_SECRET: secret,
  KINDE_EMULATOR_CONTROL_KEY: text.min(
    CONTROL_KEY_LENGTH_MIN,
    `must have at least ${CONTROL_KEY_LENGTH_MIN} characters`,
  ),
  KINDE_SITE_URL: text
    .refine((url) => !url.endsWith("/"), "must not end in a slash")
    .refine(isOrigin, "must be an http or https origin such as http://localhost:3000"),
  KINDE_EMULATOR_TOKEN_LIFE_SECONDS: seconds(DAY_SECONDS, 1, 30 * DAY_SECONDS),
  KINDE_EMULATOR_REFRESH_OVERLAP_SECONDS: seconds(30, 0, 3_600),
  KINDE_EMULATOR_REFRESH: z.enum(["same", "new"], { error: "must be same or new" }).default("same"),
  KINDE_EMULATOR_STRICT: z
    .enum(["on", "off", "true", "false", "1", "0"], { error: "must be on or off" })
    .default("on"),
  KINDE_EMULATOR_MACHINE_SCOPES: z
    .string()
    .default(MACHINE_SCOPES.join(" "))
    .transform(splitOnWhitespace)
    .pipe(
      z.array(z.enum(MACHINE_SCOPES, { error: "must be scopes, separated by spaces" })).min(1, "is empty"),
    ),
  KINDE_EMULATOR_WEBHOOK_URL: z
    .string()
    .refine(
      (url) => parseWebhookUrl(url) !== null,
      "must be an http URL on loopback such as http://127.0.0.1:3000/hook",
    )
    .optional(),
  KINDE_EMULATOR_WEBHOOK_TIME_SCALE: z
    .string()
    .default("1")
    .refine((value) => /^[\d.]+$/.test(value) && isScale(Number(value)), {
      error: `must be a number from ${TIME_SCALE_MIN.toFixed(6)} to ${TIME_SCALE_MAX}`,
    })
    .transform(Number),
  KINDE_EMULATOR_WEBHOOK_TIMEOUT_SECONDS: seconds(10, 1, 600),
  KINDE_EMULATOR_WEBHOOK_ISS: z.enum(["none", "tenant"], { error: "must be none or tenant" }).default("none"),
  KINDE_EMULATOR_PLAN_CHANGE: z
    .enum(["same_cycle", "new_cycle"], { error: "must be same_cycle or new_cycle" })
    .default("same_cycle"),
  KINDE_EMULATOR_TRIAL_PERIOD: z
    .enum(["trial", "month", "none"], { error: "must be trial, month or none" })
    .default("trial"),
});

/** Reads the settings from environment variables. Throws `ConfigError` for the first missing or invalid setting. */
export function readConfig(env: Readonly<Record<string, string | undefined>>): EmulatorConfig {
  const parsed = environment.safeParse(env);
  if (!parsed.success) {
    const issue = parsed.error.issues[0]!;
    throw new ConfigError(`${String(issue.path[0])} ${issue.message}.`);
  }
  const values = parsed.data;
  if (values.KINDE_CLIENT_ID === values.KINDE_M2M_CLIENT_ID) {
    throw new ConfigError("KINDE_M2M_CLIENT_ID must differ from KINDE_CLIENT_ID.");
  }
  return {
    clientId: values.KINDE_CLIENT_ID,
    clientSecret: values.KINDE_CLIENT_SECRET,
    m2mClientId: values.KINDE_M2M_CLIENT_ID,
    m2mClientSecret: values.KINDE_M2M_CLIENT_SECRET,
    controlKey: values.KINDE_EMULATOR_CONTROL_KEY,
    siteOrigin: new URL(values.KINDE_SITE_URL).origin,
    tokenLifeSeconds: values.KINDE_EMULATOR_TOKEN_LIFE_SECONDS,
    refreshOverlapSeconds: values.KINDE_EMULATOR_REFRESH_OVERLAP_SECONDS,
    refreshMode: values.KINDE_EMULATOR_REFRESH,
    strict: ["on", "true", "1"].includes(values.KINDE_EMULATOR_STRICT),
    machineScopes: values.KINDE_EMULATOR_MACHINE_SCOPES,
    webhookUrl: parseWebhookUrl(values.KINDE_EMULATOR_WEBHOOK_URL ?? ""),
    webhookTimeScale: values.KINDE_EMULATOR_WEBHOOK_TIME_SCALE,
    webhookTimeoutMs: values.KINDE_EMULATOR_WEBHOOK_TIMEOUT_SECONDS * 1000,
    webhookIss: values.KINDE_EMULATOR_WEBHOOK_ISS,
    planChange: values.KINDE_EMULATOR_PLAN_CHANGE,
    trialPeriod: values.KINDE_EMULATOR_TRIAL_PERIOD,
  };
}

function isScale(value: number): boolean {
  return value >= TIME_SCALE_MIN && value <= TIME_SCALE_MAX;
}

function isOrigin(text: string): boolean {
  const url = URL.parse(text);
  return url !== null && /^https?:$/.test(url.protocol) && url.origin === text.toLowerCase();
}
