import { exceededJsonLimit, JSON_LIMITS, type JsonLimits } from "../../shared/json.ts";
import type { PlainRequest } from "../http/messages.ts";
import { isEncoded, readRawBody } from "../http/raw-body.ts";
import { ApiProblem } from "./responses.ts";
import { invalidateRoundedNumbers } from "./exact-numbers.ts";
import { jsonErrorPosition } from "./json-position.ts";

/**
 * The default limit for a request body, in bytes. Typical bodies are under 1 KB, and the rest allows for long keys and
 * names.
 */
export const BODY_BYTES_MAX = 64 * 1024;

/**
 * The longest body for which a syntax error's position is reported. Finding the position parses the text about 20
 * times, which blocks other requests.
 */
const POSITION_LENGTH_MAX = 1024 * 1024;

const UTF8 = new TextDecoder("utf-8", { fatal: true });
const JSON_TYPE = /^application\/(?:[\w.!#$&^-]+\+)?json\s*(?:;|$)/i;

/**
 * Reads a JSON body. A body over `bytesMax` is never fully buffered: it is rejected based on its declared length, or as
 * soon as too many bytes have arrived. With `optional`, an empty body is treated as `{}`. Throws `ApiProblem`
 * (`unsupported_encoding`, `too_large`, `invalid`).
 */
export async function readJsonBody(
  request: PlainRequest,
  optional: boolean,
  bytesMax: number = BODY_BYTES_MAX,
): Promise<unknown> {
  const text = await readBodyText(request, bytesMax);
  if (text === "" && optional) return {};
  if (text === "") throw invalidBody("The request body must be a JSON object.");
  const type = request.headers.get("content-type") ?? "";
  if (!JSON_TYPE.test(type.trim())) {
    throw invalidBody("Send the body with the header Content-Type: application/json.");
  }
  const value = parseBody(text);
  const exact = invalidateRoundedNumbers(text);
  return exact === text ? value : JSON.parse(exact);
}

/** Parses JSON within the limits. Throws `ApiProblem` (`invalid`). */
export function parseBody(text: string, limits: JsonLimits = JSON_LIMITS): unknown {
  const excess = exceededJsonLimit(text, limits);
  if (excess !== null) throw invalidBody(`The body ${excess}.`);
  try {
    return JSON.parse(text);
  } catch {
    // The parser's own message is not used, because that message quotes the body, which may contain a secret.
    const where = text.length > POSITION_LENGTH_MAX ? "" : `: syntax error at ${jsonErrorPosition(text)}`;
    throw invalidBody(`The body is not well-formed JSON${where}.`);
  }
}

/** Reads a whole body. Throws `ApiProblem` (`unsupported_encoding`, `too_large`, `invalid`). */
export async function readBytes(request: PlainRequest, bytesMax: number): Promise<Uint8Array> {
  if (isEncoded(request))
    throw new ApiProblem("unsupported_encoding", "Send the request body without compression.");
  const raw = await readRawBody(request, bytesMax);
  if (raw.kind === "too_large") throw tooLarge(bytesMax);
  if (raw.kind === "cut") throw invalidBody("The request body is incomplete.");
  return raw.bytes;
}

/** Reads a whole body as text. Throws `ApiProblem` (`unsupported_encoding`, `too_large`, `invalid`). */
export async function readBodyText(request: PlainRequest, bytesMax: number): Promise<string> {
  const bytes = await readBytes(request, bytesMax);
  try {
    return UTF8.decode(bytes);
  } catch {
    throw invalidBody("The request body is not valid UTF-8.");
  }
}

function tooLarge(bytesMax: number): ApiProblem {
  return new ApiProblem("too_large", `The body is larger than ${bytesMax} bytes.`, {
    extra: { maximumBytes: bytesMax },
  });
}

export function invalidBody(message: string): ApiProblem {
  return new ApiProblem("invalid", message, { errors: [{ path: "", message }] });
}
