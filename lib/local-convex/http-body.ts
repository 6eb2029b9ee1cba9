/** Reading a bounded JSON body and writing JSON answers on plain Node HTTP. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { exceededJsonLimit } from "../shared/json.ts";
import { readBoundedBody } from "../shared/read-body.ts";
import { RequestError } from "./errors.ts";
import { MESSAGE_LIMITS } from "./limits.ts";

/** Arguments may be 16 MiB; the rest of a request body is small. */
export const BODY_BYTES_MAX = 17 * 1024 * 1024;

/** The parsed body. @throws RequestError 400 or 413 */
export async function readJson(request: IncomingMessage): Promise<unknown> {
  const body = await readBoundedBody(request, BODY_BYTES_MAX);
  if (body === "aborted") throw new RequestError(400, "BodyAborted", "The body ended early.");
  if (body === "too_large")
    throw new RequestError(413, "BodyTooLarge", `The body is larger than ${BODY_BYTES_MAX} bytes.`);
  return parseJsonBody(body.toString("utf8"));
}

/** @throws RequestError 400 */
export function parseJsonBody(text: string): unknown {
  const excess = exceededJsonLimit(text, MESSAGE_LIMITS);
  if (excess !== null) throw new RequestError(400, "BadJsonBody", `The body ${excess}.`);
  try {
    return JSON.parse(text);
  } catch {
    throw new RequestError(400, "BadJsonBody", "The body is not valid JSON.");
  }
}

export function sendText(
  response: ServerResponse,
  status: number,
  text: string,
  contentType = "text/plain",
): void {
  response.writeHead(status, { "content-type": contentType, "content-length": Buffer.byteLength(text) });
  response.end(text);
}

export function sendJson(response: ServerResponse, status: number, text: string): void {
  sendText(response, status, text, "application/json");
}
