import { parseJson } from "../../shared/json.ts";
import type { PlainRequest } from "./messages.ts";
import { readRawBody } from "./raw-body.ts";

/** The most that a route behind a screen reads, in bytes. What the screens send has under 100. */
export const SMALL_BODY_BYTES_MAX = 1024;

export type SmallBody =
  /** Undefined: there is none, or it is no JSON. */
  { readonly kind: "read"; readonly json: unknown } | { readonly kind: "too_large" };

/** Reads the JSON of a small body. Next sets no limit for route handlers, so a longer one is neither held nor parsed. */
export async function readSmallBody(request: Pick<PlainRequest, "headers" | "body">): Promise<SmallBody> {
  const raw = await readRawBody(request, SMALL_BODY_BYTES_MAX);
  if (raw.kind === "too_large") return raw;
  // Who went before the end reads no answer.
  return {
    kind: "read",
    json: raw.kind === "read" ? parseJson(Buffer.from(raw.bytes).toString()) : undefined,
  };
}
