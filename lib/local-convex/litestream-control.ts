import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { text } from "node:stream/consumers";

/** Calls the control socket of a running Litestream, with POST if there is a body. Null unless it responds with 200 in time. */
export async function callLitestream(
  socketPath: string,
  path: string,
  { body, timeoutMs }: { body?: object; timeoutMs: number },
): Promise<string | null> {
  const method = body === undefined ? "GET" : "POST";
  try {
    const sent = request({ socketPath, path, method, agent: false, signal: AbortSignal.timeout(timeoutMs) });
    sent.end(JSON.stringify(body));
    const [response] = (await once(sent, "response")) as [IncomingMessage];
    const answer = await text(response);
    return response.statusCode === 200 ? answer : null;
  } catch {
    // Litestream logs its own faults, and the supervisor reports one that is down.
    return null;
  }
}
