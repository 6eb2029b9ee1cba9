import type { IncomingMessage } from "node:http";
import { readBoundedBody } from "../../shared/read-body.ts";
import { errorsAnswer, Refusal } from "./answers.ts";

/** The largest form or JSON body of any endpoint is well under one KiB. */
const BODY_BYTES_MAX = 64 * 1024;

/** The body as text. Throws Refusal 400 or 413. */
export async function readBody(request: IncomingMessage): Promise<string> {
  const body = await readBoundedBody(request, BODY_BYTES_MAX);
  if (body === "aborted") throw new Refusal(errorsAnswer(400, "BODY_ABORTED", "The body ended early."));
  if (body !== "too_large") return body.toString("utf8");
  const answer = errorsAnswer(413, "BODY_TOO_LARGE", `The body is larger than ${BODY_BYTES_MAX} bytes.`);
  throw new Refusal({ ...answer, headers: { ...answer.headers, connection: "close" } });
}
