/** The random bytes in a key: 256 bits, or 43 characters of base64url. Must match lib/server/auth/api-keys.ts. */
const KEY_BYTES = 32;
/** The length of `hf_live_` plus four characters, which is enough to distinguish keys. */
const PREFIX_LENGTH = 12;

/** Generates an API key with the Web Crypto API. Only its hash and prefix leave the browser. */
export async function makeApiKey(
  start: "hf_live_" | "hf_svc_" | "hf_op_" = "hf_live_",
): Promise<{ secret: string; keyHash: string; prefix: string }> {
  const bytes = crypto.getRandomValues(new Uint8Array(KEY_BYTES));
  const text = btoa(String.fromCodePoint(...bytes))
    .replaceAll("+", "-")
    .replaceAll("/", "_")
    .replaceAll("=", "");
  const secret = start + text;
  const digest = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(secret));
  const keyHash = Array.from(new Uint8Array(digest), (byte) => byte.toString(16).padStart(2, "0")).join("");
  return { secret, keyHash, prefix: secret.slice(0, PREFIX_LENGTH) };
}
