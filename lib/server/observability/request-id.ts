import type { Answer, PlainRequest } from "../http/messages.ts";

export const REQUEST_ID_HEADER = "x-request-id";

/** What a proxy or a caller may choose; anything else could break a line of the log or a header. */
const PLAIN_ID = /^[\w.-]{1,64}$/;

/** The id that names a request in answers and logs: the caller's own where it is plain, else a new one. */
export function requestIdOf(headers: PlainRequest["headers"], newId: () => string): string {
  const sent = headers.get(REQUEST_ID_HEADER);
  return sent !== null && PLAIN_ID.test(sent) ? sent : newId();
}

/** An answer keeps the id that it has: its handler's, or a model server's. */
export function withRequestId(answer: Answer, requestId: string): Answer {
  if (!(answer instanceof Response)) {
    if (REQUEST_ID_HEADER in answer.headers) return answer;
    return { ...answer, headers: { [REQUEST_ID_HEADER]: requestId, ...answer.headers } };
  }
  if (!answer.headers.has(REQUEST_ID_HEADER)) answer.headers.set(REQUEST_ID_HEADER, requestId);
  return answer;
}
