import { isLoopback } from "../../shared/loopback.ts";
import { SECOND_MS } from "../../shared/durations.ts";

/** The URL, secret and signed request of an outgoing webhook, as Standard Webhooks specifies them. */

/** Why a URL cannot receive webhooks, or null. The text never quotes the URL, which may contain a token. */
export function webhookUrlError(value: string): string | null {
  if (!URL.canParse(value)) return "must be a URL that starts with https://";
  const { protocol, hostname, username, password } = new URL(value);
  if (username !== "" || password !== "") return "must not contain a username or password";
  if (protocol === "https:" || (protocol === "http:" && isLoopback(hostname))) return null;
  return "must use https:// unless the host is a loopback address";
}

const SECRET_SHAPE = /^whsec_([A-Za-z0-9+/]+={0,2})$/;
const SECRET_BYTES_MIN = 24;
const SECRET_BYTES_MAX = 64;

/** The key in a secret. Null unless the secret is `whsec_` and 24 to 64 bytes in base64. */
export function parseWebhookSecret(secret: string | undefined): Uint8Array<ArrayBuffer> | null {
  const [, base64] = SECRET_SHAPE.exec(secret ?? "") ?? [];
  if (base64 === undefined || base64.length % 4 !== 0) return null;
  const bytes = Uint8Array.from(atob(base64), (char) => char.charCodeAt(0));
  return bytes.length >= SECRET_BYTES_MIN && bytes.length <= SECRET_BYTES_MAX ? bytes : null;
}

export interface Alert {
  readonly id: string;
  readonly kind: string;
  readonly subject: string;
  readonly detail: string;
  readonly createdAtMs: number;
}

/** The body that HOLDFAST_ALERT_URL receives. */
export function alertBody({ id, kind, subject, detail, createdAtMs }: Alert): string {
  const createdAt = new Date(createdAtMs).toISOString();
  return JSON.stringify({ type: "review.opened", id, kind, subject, detail, createdAt });
}

/** The headers of one attempt, with a signature for each key. `id` is the same in every attempt, and the timestamp is not. */
export async function signedHeaders(
  id: string,
  body: string,
  keys: readonly Uint8Array<ArrayBuffer>[],
  nowMs: number,
): Promise<Record<string, string>> {
  const timestamp = String(Math.floor(nowMs / SECOND_MS));
  const bytes = new TextEncoder().encode(`${id}.${timestamp}.${body}`);
  const signatures = await Promise.all(keys.map((key) => sign(bytes, key)));
  return {
    "content-type": "application/json",
    "webhook-id": id,
    "webhook-timestamp": timestamp,
    "webhook-signature": signatures.join(" "),
  };
}

async function sign(bytes: Uint8Array<ArrayBuffer>, key: Uint8Array<ArrayBuffer>): Promise<string> {
  const hmac = await crypto.subtle.importKey("raw", key, { name: "HMAC", hash: "SHA-256" }, false, ["sign"]);
  const signature = new Uint8Array(await crypto.subtle.sign("HMAC", hmac, bytes));
  return `v1,${btoa(String.fromCharCode(...signature))}`;
}
