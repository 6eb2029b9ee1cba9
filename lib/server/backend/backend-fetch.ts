import { Agent as HttpAgent, request as httpRequest, type IncomingMessage } from "node:http";
import { Agent as HttpsAgent, request as httpsRequest } from "node:https";
import { setImmediate as nextTurn } from "node:timers/promises";
import { BATCH_HEADER, BATCH_PATH } from "../../shared/mutation-batch.ts";

/**
 * An idle connection is given up before the other side does (Node servers wait 5 s), so that a request does not meet
 * a connection that is just being closed.
 */
const IDLE_TIMEOUT_MS = 3_000;

/** No maximum of connections: how many calls overlap is for the backend to bound. */
const agentOptions = { keepAlive: true, maxSockets: Infinity, maxFreeSockets: 256, timeout: IDLE_TIMEOUT_MS };
const agents = { http: new HttpAgent(agentOptions), https: new HttpsAgent(agentOptions) };

/** A large mutation travels alone, so that small ones do not wait for it. */
const SHARED_CHARS_MAX = 1_024;
/** About one flush of the engine, which works on the next request while this process handles the results. */
const SHARED_CALLS_MAX = 12;

interface Init {
  readonly headers: Record<string, string>;
  readonly body: string;
}

interface Reply {
  readonly status: number;
  readonly text: string;
  readonly takesBatches?: boolean;
}

/** The other side gave no answer. `cause` is the error of the connection. */
export class NoAnswerError extends Error {
  override readonly name = "NoAnswerError";
}

/**
 * The part of `fetch` that `ConvexHttpClient` uses, on `node:http`: a POST with a text body, answered with `ok`,
 * `status`, `text()` and `json()`. Node's own fetch, inside Next, costs about twice the processor time a call, most
 * of it in streams and abort signals that a call with a small body does not need. Throws `NoAnswerError`.
 */
export function createBackendFetch(timeoutMs: number): typeof fetch {
  /** The mutation URL of a backend that has announced batches. */
  let batchable: string | null = null;
  let gathering: { bodies: string[]; lines: Promise<Reply[]> } | null = null;

  /** Mutations of one turn of the event loop share a request: HTTP costs more than the transaction. */
  const gather = async (address: string, { headers, body }: Init): Promise<Reply> => {
    if (gathering === null || gathering.bodies.length === SHARED_CALLS_MAX) {
      const bodies: string[] = [];
      const lines = nextTurn().then(() => {
        if (gathering?.bodies === bodies) gathering = null;
        return postBatch(address, headers, bodies, timeoutMs);
      });
      gathering = { bodies, lines };
    }
    const index = gathering.bodies.push(body) - 1;
    return (await gathering.lines)[index]!;
  };

  const backendFetch = async (
    address: string,
    init: Init,
  ): Promise<Pick<Response, "ok" | "status" | "text" | "json">> => {
    const mayShare =
      address === batchable && init.body.length <= SHARED_CHARS_MAX && !("Authorization" in init.headers);
    const { status, text, takesBatches } = await (mayShare
      ? gather(address, init)
      : post(address, init, timeoutMs));
    if (takesBatches) batchable = address;
    // Another backend has taken this address.
    if (mayShare && status === 404) batchable = null;
    return {
      ok: status >= 200 && status < 300,
      status,
      text: async () => text,
      json: async (): Promise<unknown> => JSON.parse(text),
    };
  };
  return backendFetch as unknown as typeof fetch;
}

async function postBatch(
  address: string,
  headers: Init["headers"],
  bodies: readonly string[],
  timeoutMs: number,
): Promise<Reply[]> {
  const reply = await post(
    address.replace(/\/api\/mutation$/, BATCH_PATH),
    { headers, body: `[${bodies.join(",")}]` },
    timeoutMs,
  );
  if (reply.status !== 200) return bodies.map(() => reply);
  const lines = reply.text.split("\n");
  if (lines.length !== bodies.length)
    throw new NoAnswerError(`${lines.length} results for ${bodies.length} calls`);
  return lines.map((line) => ({ status: Number(line.slice(0, 3)), text: line.slice(4) }));
}

function post(address: string, init: Init, timeoutMs: number): Promise<Reply> {
  return new Promise((resolve, reject) => {
    const isSecure = address.startsWith("https:");
    const send = isSecure ? httpsRequest : httpRequest;
    const headers = { ...init.headers, "content-length": Buffer.byteLength(init.body) };
    const request = send(address, {
      method: "POST",
      headers,
      agent: isSecure ? agents.https : agents.http,
    });
    const timer = setTimeout(
      () => request.destroy(new Error(`no response within ${timeoutMs} ms`)),
      timeoutMs,
    );
    const fail = (cause: Error): void => {
      clearTimeout(timer);
      reject(new NoAnswerError(cause.message, { cause }));
    };
    request.on("error", fail);
    request.on("response", (response: IncomingMessage) => {
      const chunks: Buffer[] = [];
      response.on("error", fail);
      response.on("data", (chunk: Buffer) => chunks.push(chunk));
      response.on("end", () => {
        clearTimeout(timer);
        const status = response.statusCode ?? 0;
        const text = Buffer.concat(chunks).toString("utf8");
        resolve({ status, text, takesBatches: BATCH_HEADER in response.headers });
      });
    });
    request.end(init.body);
  });
}
