import { decodeJwt } from "jose";
import { z } from "zod";
import { exchange } from "../../providers/kinde/http.ts";
import type { LogEvent } from "../deps.ts";

/** What the provider gives for a refresh token. What it leaves out stays as it was. */
const answer = z.object({
  access_token: z.string().min(1),
  id_token: z.string().min(1).optional(),
  refresh_token: z.string().min(1).optional(),
});
export type RenewedTokens = z.output<typeof answer>;

const refusal = z.object({ error: z.string() });

export type Renewal =
  | { readonly kind: "renewed"; readonly tokens: RenewedTokens; readonly expiresAtMs: number }
  /** The provider has ended the session, or never knew it. */
  | { readonly kind: "refused" }
  /** No answer that says anything about the session: the provider is down, busy, or our own settings are wrong. */
  | { readonly kind: "unclear" };

export interface RenewalPorts {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly fetch: typeof fetch;
  readonly log: (event: LogEvent) => void;
}

/** Less than the browser waits for us (`session-token.ts` of the components), which then still hears what is kept. */
const TIMEOUT_MS = 8_000;

/** RFC 6749, 5.2: the one code that is about the refresh token. The others are about this server or the moment. */
const REFUSED = "invalid_grant";

/**
 * Asks the provider for new tokens. Not by the sign-in library: that one answers null whatever went wrong, and takes the
 * cookies of the session away when the provider was only busy.
 */
export async function renewSession(refreshToken: string, ports: RenewalPorts): Promise<Renewal> {
  const { KINDE_ISSUER_URL = "", KINDE_CLIENT_ID = "", KINDE_CLIENT_SECRET = "" } = ports.env;
  const unclear = (status: number | null, code: string): Renewal => {
    ports.log({ event: "session_not_renewed", status: status ?? undefined, code });
    return { kind: "unclear" };
  };
  if (!URL.canParse(KINDE_ISSUER_URL)) return unclear(null, "not_configured");
  const form = new URLSearchParams({
    grant_type: "refresh_token",
    client_id: KINDE_CLIENT_ID,
    client_secret: KINDE_CLIENT_SECRET,
    refresh_token: refreshToken,
  });
  const headers = { "content-type": "application/x-www-form-urlencoded", accept: "application/json" };
  const url = new URL("/oauth2/token", KINDE_ISSUER_URL);
  const request = { method: "POST", url, headers, body: form.toString() } as const;
  const outcome = await exchange(ports.fetch, request, TIMEOUT_MS);
  if (outcome.kind === "lost") return unclear(outcome.status, outcome.code);
  const { status, json } = outcome;
  const tokens = status === 200 ? answer.safeParse(json).data : undefined;
  const expiresAtMs = tokens === undefined ? null : expiryMsOf(tokens.access_token);
  if (tokens !== undefined && expiresAtMs !== null) return { kind: "renewed", tokens, expiresAtMs };
  const code = refusal.safeParse(json).data?.error ?? "bad_answer";
  if (status >= 400 && status < 500 && code === REFUSED) return { kind: "refused" };
  // Only codes as the standard has them are for the log: whatever else stands there may quote the request.
  return unclear(status, /^[a-z_]{1,40}$/.test(code) ? code : "bad_answer");
}

/** When the token ends, as it says itself; null when it is none. */
export function expiryMsOf(token: string): number | null {
  try {
    const { exp } = decodeJwt(token);
    return exp === undefined ? null : exp * 1000;
  } catch {
    return null;
  }
}
