import { HoldfastError } from "./errors.ts";
import type { TypedWebhookEvent } from "./webhook-events.ts";

export interface WebhookDelivery {
  /** The raw request body. Parsing and re-serializing it breaks the signature. */
  readonly body: string | Uint8Array | ArrayBuffer;
  readonly headers: Pick<Headers, "get"> | Readonly<Record<string, string | string[] | undefined>>;
  /** The endpoint's signing secret, `whsec_…`. */
  readonly secret: string | undefined;
  readonly nowMs?: number;
}

/** Limits how long a captured delivery can be replayed. */
const TOLERANCE_MS = 5 * 60_000;

/** Verifies a Standard Webhooks signature and returns the event. Rejects with code `invalid_webhook`. */
export async function verifyWebhook({
  body,
  headers,
  secret = "",
  nowMs = Date.now(),
}: WebhookDelivery): Promise<TypedWebhookEvent> {
  const secretBytes = decodeBase64(secret.trim().replace(/^whsec_/, ""));
  if (secretBytes === null) throw new TypeError("secret must be the endpoint's signing secret (whsec_…)");
  if (typeof body !== "string" && !(body instanceof ArrayBuffer) && !ArrayBuffer.isView(body)) {
    throw new TypeError("body must be the raw request body, not parsed JSON");
  }
  const id = requireHeader(headers, "webhook-id");
  const sentAt = requireHeader(headers, "webhook-timestamp");
  if (!/^\d+$/.test(sentAt) || !(Math.abs(nowMs - Number(sentAt) * 1000) <= TOLERANCE_MS)) {
    throw invalid("the timestamp is not within five minutes of the current time");
  }
  const text = typeof body === "string" ? body : new TextDecoder().decode(body);
  const signed = new TextEncoder().encode(`${id}.${sentAt}.${text}`);
  const key = await crypto.subtle.importKey("raw", secretBytes, { name: "HMAC", hash: "SHA-256" }, false, [
    "verify",
  ]);
  for (const entry of requireHeader(headers, "webhook-signature").split(" ")) {
    const signature = entry.startsWith("v1,") ? decodeBase64(entry.slice("v1,".length)) : null;
    if (signature && (await crypto.subtle.verify("HMAC", key, signature, signed))) {
      return { ...(JSON.parse(text) as TypedWebhookEvent), id };
    }
  }
  throw invalid("no signature matches the body and secret");
}

function requireHeader(headers: WebhookDelivery["headers"], name: string): string {
  const value: string | string[] | null | undefined =
    typeof headers.get === "function"
      ? headers.get(name)
      : Object.entries(headers).find(([key]) => key.toLowerCase() === name)?.[1];
  if (!value) throw invalid(`the ${name} header is missing`);
  return [value].flat().join(" ");
}

/** Null for empty or malformed text. */
function decodeBase64(text: string): Uint8Array<ArrayBuffer> | null {
  try {
    return text === "" ? null : Uint8Array.from(atob(text), (char) => char.charCodeAt(0));
  } catch {
    return null;
  }
}

function invalid(reason: string): HoldfastError {
  return new HoldfastError("invalid_webhook", `Webhook verification failed: ${reason}.`);
}
