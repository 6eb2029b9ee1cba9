// An SDK transport built on node:http, which uses less CPU than fetch with abort signals. This matters because a load
// test runs on the machine that it measures.
import http from "node:http";
import https from "node:https";
import {
  type HttpRequest,
  type HttpResponse,
  overNetwork,
  parseResponse,
  type Transport,
} from "../../lib/sdk/transport.ts";

interface Pool {
  readonly transport: Transport;
  /** Requests sent, including retries. */
  requests: number;
  close(): void;
}

export function createPool(origin: string, connections: number): Pool {
  const protocol = new URL(origin).protocol === "https:" ? https : http;
  const agent = new protocol.Agent({
    keepAlive: true,
    maxSockets: connections,
    maxFreeSockets: connections,
  });

  const transport = (request: HttpRequest, mayRepeat = true): Promise<HttpResponse> =>
    new Promise((resolve, reject) => {
      const { url, method, headers, body, timeoutMs, signal } = request;
      pool.requests++;
      const outgoing = protocol.request(url, { method, headers, agent }, (response) => {
        const chunks: Buffer[] = [];
        const header = (name: string): string | null => response.headers[name]?.toString() ?? null;
        response.on("data", (chunk: Buffer) => chunks.push(chunk)).on("error", reject);
        response.on("end", () =>
          resolve(parseResponse(response.statusCode ?? 0, Buffer.concat(chunks).toString(), header)),
        );
      });
      const timer = setTimeout(() => {
        mayRepeat = false;
        outgoing.destroy(new Error("ETIMEDOUT"));
      }, timeoutMs);
      outgoing.on("close", () => clearTimeout(timer));
      outgoing.on("error", (error) => {
        // Retry once if a reused connection fails. A healthy server may have closed the connection because it was idle.
        if (outgoing.reusedSocket && mayRepeat && !signal?.aborted) resolve(transport(request, false));
        else reject(error);
      });
      outgoing.end(body);
    });

  const pool: Pool = {
    transport: (request) => overNetwork(() => transport(request)),
    requests: 0,
    close: () => agent.destroy(),
  };
  return pool;
}
