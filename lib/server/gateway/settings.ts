import { KEY_PATTERN, KEY_RULE } from "../../rules/billing/features.ts";
import { isLoopback } from "../../shared/loopback.ts";
import { defaultRunWaitMs, WAIT_MS_DEFAULT } from "../../sdk/metering/hold-waits.ts";

export const WAIT_MS_MAX = 300_000;

type Environment = Readonly<Record<string, string | undefined>>;

export interface GatewaySettings {
  /** Upstream API keys, by origin. A key is sent only to its own origin. */
  readonly upstreamKeys: ReadonlyMap<string, string>;
  /** The header that names a service key's customer when Holdfast-Customer is absent. */
  readonly customerHeader: string | undefined;
  /** The plan of customers that the gateway creates on their first call. */
  readonly defaultPlan: string | undefined;
  /** How long a call waits while other jobs hold the quota. */
  readonly waitMs: number;
  /** The same, for a call in a run. */
  readonly runWaitMs: number;
  /**
   * An error message for each invalid variable. Invalid variables are ignored, and the messages never include their
   * values.
   */
  readonly problems: Readonly<Record<string, string>>;
}

export function gatewaySettingsOf(env: Environment): GatewaySettings {
  const problems: Record<string, string> = {};
  const read = (variable: string, pattern: Pick<RegExp, "test">, rule: string): string | undefined => {
    const value = env[variable]?.trim() || undefined;
    if (value === undefined || pattern.test(value)) return value;
    problems[variable] = rule;
    return undefined;
  };

  const upstreamKeys = new Map<string, string>();
  for (const variable of Object.keys(env).filter((name) => /^HOLDFAST_UPSTREAM_\w+_KEY$/.test(name))) {
    const key = read(variable, /^[!-~]+$/, "must contain only visible ASCII characters");
    if (key === undefined) continue;
    const urlVariable = variable.replace(/KEY$/, "URL");
    const text = env[urlVariable]?.trim() ?? "";
    const url = URL.canParse(text) ? new URL(text) : null;
    if (
      url === null ||
      !(url.protocol === "https:" || (url.protocol === "http:" && isLoopback(url.hostname)))
    )
      problems[urlVariable] = `must be the https or loopback URL that ${variable} belongs to`;
    else if (upstreamKeys.has(url.origin))
      problems[urlVariable] = "has the same origin as another upstream; each origin can have one key";
    else upstreamKeys.set(url.origin, key);
  }
  const waitMs = read(
    "HOLDFAST_GATEWAY_WAIT_MS",
    { test: (value) => /^\d{1,6}$/.test(value) && Number(value) <= WAIT_MS_MAX },
    `must be a whole number of milliseconds from 0 to ${WAIT_MS_MAX}`,
  );
  return {
    upstreamKeys,
    customerHeader: read(
      "HOLDFAST_GATEWAY_CUSTOMER_HEADER",
      /^(?!(?:authorization|x-api-key|cookie)$)[\w-]+$/i,
      "must be the name of a header that holds no credential, such as X-OpenWebUI-User-Id",
    ),
    defaultPlan: read("HOLDFAST_GATEWAY_DEFAULT_PLAN", KEY_PATTERN, KEY_RULE),
    waitMs: Number(waitMs ?? WAIT_MS_DEFAULT),
    runWaitMs: Number(waitMs ?? defaultRunWaitMs("gateway", env)),
    problems,
  };
}
