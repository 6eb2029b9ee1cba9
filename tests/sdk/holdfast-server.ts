import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { startServer } from "../../lib/local-convex/server.ts";
import { Holdfast, type HoldfastOptions } from "../../lib/sdk/index.ts";
import { hashApiKey } from "../../lib/server/auth/api-keys.ts";
import { handleApi } from "../../lib/server/api/router.ts";
import { commonHeaders, sendAnswer, toRequest } from "../../lib/server/http/node-http.ts";
import { processDeps } from "../../lib/server/process-deps.ts";
import { BACKEND_ENV, SERVER_SECRET } from "../helpers/backend.ts";
import { localBackend } from "../helpers/local-backend.ts";

export const OPERATOR_KEY = "hf_op_sdk-tests";

/** The real API handlers and Convex functions on a loopback port. Only the test moves the server's clock. */
export async function startHoldfast(startMs?: number) {
  const backend = await localBackend({
    startMs,
    functionsDir: join(import.meta.dirname, "../../convex"),
    env: { ...BACKEND_ENV, HOLDFAST_OPERATOR_KEY_HASH: hashApiKey(OPERATOR_KEY) },
  });
  const engine = await startServer(backend.engine, { host: "127.0.0.1", port: 0 });
  const deps = processDeps({
    NODE_ENV: "test",
    CONVEX_URL: `http://127.0.0.1:${engine.port}`,
    HOLDFAST_SERVER_SECRET: SERVER_SECRET,
  });
  const responsesToDrop = new Set<string>();
  const handle = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const answer = await handleApi(toRequest(request), deps);
    if (responsesToDrop.delete(request.url?.split("/").at(-1) ?? "")) response.destroy();
    else await sendAnswer(answer, response, commonHeaders({}));
  };
  const server = createServer((request, response) => void handle(request, response));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const baseUrl = `http://127.0.0.1:${port}`;

  async function operator<Body>(method: string, path: string, body: object): Promise<Body> {
    const headers = { authorization: `Bearer ${OPERATOR_KEY}`, "content-type": "application/json" };
    const response = await fetch(`${baseUrl}/api/v1${path}`, { method, headers, body: JSON.stringify(body) });
    if (!response.ok) throw new Error(await response.text());
    return (await response.json()) as Body;
  }
  const stop = (): void => server.close().closeAllConnections();
  const { secret: apiKey } = await operator<{ secret: string }>("POST", "/service-keys", { name: "test" });
  let customers = 0;

  return {
    baseUrl,
    apiKey,
    backend,
    operator,
    /** Last path segments. The next request to each is executed, and its connection is then cut. */
    responsesToDrop,
    /** Refuses connections until `during` has ended. */
    async whileDown<Result>(during: () => Promise<Result>): Promise<Result> {
      stop();
      try {
        return await during();
      } finally {
        await once(server.listen(port, "127.0.0.1"), "listening");
      }
    },
    async createCustomer(limit: number, options: Partial<HoldfastOptions> = {}) {
      const errors: unknown[] = [];
      const client = new Holdfast({ baseUrl, apiKey, onError: (error) => errors.push(error), ...options });
      const customer = `team_${++customers}`;
      await client.customers.upsert(customer, { limits: { tokens: limit } });
      return {
        client,
        customer,
        apiKey,
        errors,
        /** Oldest first. */
        jobs: async () => (await client.jobs.list({ customer })).jobs.toReversed(),
        balance: async () => {
          const { usedUnits, heldUnits } = await client.usage.get({ customer });
          return { used: usedUnits, held: heldUnits };
        },
      };
    },
    async close() {
      stop();
      await engine.close();
      await backend.close();
    },
  };
}
