import { ApiProblem } from "../api/responses.ts";
import { BackendError } from "../backend/convex.ts";
import type { PlainRequest } from "./messages.ts";

export type RawBody =
  | { readonly kind: "read"; readonly bytes: Uint8Array }
  | { readonly kind: "too_large" }
  /** The client disconnected before the end of the body. */
  | { readonly kind: "cut" };

/**
 * Reads the raw body, up to `bytesMax`. A larger one is refused by its declared length, or as soon as the count exceeds
 * the maximum. Throws `ApiProblem` if the memory budget is exhausted (`BodyBudget`), and `BackendError` if the request's
 * key cannot be verified (`keyGuard`).
 */
export async function readRawBody(
  { headers, body }: Pick<PlainRequest, "headers" | "body">,
  bytesMax: number,
): Promise<RawBody> {
  if (Number(headers.get("content-length") ?? "0") > bytesMax) return { kind: "too_large" };
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  try {
    for await (const chunk of body ?? []) {
      bytes += chunk.byteLength;
      if (bytes > bytesMax) return { kind: "too_large" };
      chunks.push(chunk);
    }
  } catch (error) {
    if (error instanceof ApiProblem || error instanceof BackendError) throw error;
    return { kind: "cut" };
  }
  return { kind: "read", bytes: Buffer.concat(chunks) };
}

/** Whether the body has a content encoding, such as gzip. No route decodes one. */
export function isEncoded({ headers }: Pick<PlainRequest, "headers">): boolean {
  const encoding = headers.get("content-encoding")?.trim().toLowerCase() ?? "";
  return encoding !== "" && encoding !== "identity";
}
