import { once } from "node:events";
import { createServer, type IncomingHttpHeaders, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import Anthropic from "@anthropic-ai/sdk";
import { getFunctionName } from "convex/server";
import OpenAI from "openai";
import { expect, onTestFinished } from "vitest";
import { createKeyOwnerLookup } from "../../../lib/server/auth/key-owners.ts";
import { BackendError, type ConvexGateway } from "../../../lib/server/backend/convex.ts";
import type { LogEvent, ServerDeps } from "../../../lib/server/deps.ts";
import { ShutdownDrain } from "../../../lib/server/drain.ts";
import type { GatewayContext } from "../../../lib/server/gateway/call-model.ts";
import { handleGateway } from "../../../lib/server/gateway/handler.ts";
import { HoldWaitQueue } from "../../../lib/sdk/metering/hold-waits.ts";
import { GATEWAY_QUEUE_LIMITS } from "../../../lib/server/gateway/hold.ts";
import { callContext, gatewayRoute } from "../../../lib/server/gateway/route.ts";
import { gatewaySettingsOf } from "../../../lib/server/gateway/settings.ts";
import type { SettlementRetryQueue } from "../../../lib/server/gateway/settlements.ts";
import { runWithTimeLimit } from "../../../lib/server/gateway/time-limit.ts";
import { createRequestListener, type FastRoute } from "../../../lib/server/http/fast-path.ts";
import { createWebServer } from "../../../lib/server/http/node-http.ts";
import { keyGuard } from "../../../lib/server/rate-limit/guards.ts";
import { openProduct } from "../../helpers/product.ts";

export const UPSTREAM_KEY = "sk-upstream-secret";
export const GREETING_MESSAGES = [{ role: "user" as const, content: "Hi" }];

export type UpstreamScript = (response: ServerResponse) => unknown;

export const jsonScript =
  (body: unknown, status = 200, headers = {}): UpstreamScript =>
  (response) =>
    response.writeHead(status, { "content-type": "application/json", ...headers }).end(JSON.stringify(body));

export function formatServerSentEvent(event: string | object): string {
  if (typeof event === "string") return `data: ${event}\n\n`;
  return `${"type" in event ? `event: ${String(event.type)}\n` : ""}data: ${JSON.stringify(event)}\n\n`;
}

/** Returns a script that sends the events, and then ends the stream, drops the connection or hangs. */
export const streamScript =
  (events: readonly (string | object)[], then: "end" | "cut" | "hang" = "end"): UpstreamScript =>
  (response) => {
    response.writeHead(200, { "content-type": "text/event-stream" });
    response.write(events.map(formatServerSentEvent).join(""), () => {
      if (then === "end") response.end();
      if (then === "cut") response.socket?.end();
    });
  };

export async function collect<Item>(items: PromiseLike<AsyncIterable<Item>>): Promise<Item[]> {
  const collected: Item[] = [];
  for await (const item of await items) collected.push(item);
  return collected;
}

async function listen(server: Server): Promise<string> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

interface Options {
  readonly limit?: number;
  readonly env?: Record<string, string>;
  readonly silenceMs?: number;
  readonly chargeEveryMs?: number;
  readonly idleMsMax?: number;
  readonly timeLimitMs?: number;
  readonly modelsQueryCache?: boolean;
  readonly waitMs?: number;
  readonly settlements?: SettlementRetryQueue;
}

/**
 * Starts the gateway on the real HTTP server and Convex functions, with a scripted model server and the customer
 * `acme`.
 */
export async function openGateway(options: Options = {}) {
  const { limit = 100_000, env, silenceMs = 20_000, chargeEveryMs = 60_000, idleMsMax } = options;
  const { waitMs = 50 } = options;
  const product = await openProduct({ modelsQueryCache: options.modelsQueryCache });
  const upstream = {
    script: jsonScript({ choices: [] }),
    requests: [] as { url?: string; headers: IncomingHttpHeaders; text: string; response: ServerResponse }[],
    /** Answers the requests that count tokens. By default, the server has no such route. */
    countScript: jsonScript({}, 404),
    countRequests: [] as { url?: string; body: unknown }[],
    lastBody: () => JSON.parse(upstream.requests.at(-1)?.text ?? "null"),
  };
  const upstreamUrl = await listen(
    createServer((request, response) => {
      void text(request).then((body) => {
        // An earlier test can still call its closed engine, whose port this server may have got.
        if (request.url === "/api/mutation") return void response.writeHead(503).end();
        if (/_tokens\b/.test(request.url ?? "")) {
          upstream.countRequests.push({ url: request.url, body: JSON.parse(body) });
          return upstream.countScript(response);
        }
        upstream.requests.push({ url: request.url, headers: request.headers, text: body, response });
        return upstream.script(response);
      });
    }),
  );

  const admissions: unknown[] = [];
  const database = {
    isDown: false,
    mutations: [] as string[],
    afterMutation: async (): Promise<void> => undefined,
    beforeMutation: (_args: { wait?: { willRetry: boolean } }): void => undefined,
  };
  const convex: ConvexGateway = {
    ...product.convex,
    async mutation(...call) {
      database.mutations.push(getFunctionName(call[0]));
      if (database.isDown) throw new BackendError("unreachable", "down", { isUnsent: true });
      database.beforeMutation(call[1]);
      const answer = await product.convex.mutation(...call);
      if (getFunctionName(call[0]) === "gate:admit") admissions.push(answer);
      await database.afterMutation();
      return answer;
    },
  };
  const logged: LogEvent[] = [];
  const answered: Parameters<ServerDeps["onResponse"]>[0][] = [];
  const deps: ServerDeps = {
    convex,
    serverSecret: "unused",
    readSessionToken: () => null,
    nowMs: () => product.backend.nowMs(),
    sleep: () => sleep(10),
    random: () => 0.5,
    elapsedMs: () => 0,
    newId: () => "id",
    log: (event) => void logged.push(event),
    onResponse: (request) => void answered.push(request),
  };
  const drain = new ShutdownDrain();
  const holdWaits = new HoldWaitQueue(GATEWAY_QUEUE_LIMITS);
  const keptOpen: number[] = [];
  const settlements: Promise<unknown>[] = [];
  const settings = gatewaySettingsOf({
    HOLDFAST_UPSTREAM_TEST_URL: upstreamUrl,
    HOLDFAST_UPSTREAM_TEST_KEY: UPSTREAM_KEY,
    HOLDFAST_GATEWAY_WAIT_MS: String(waitMs),
    ...env,
  });
  const route: FastRoute = {
    ...gatewayRoute(keyGuard(createKeyOwnerLookup(() => deps)), () => settings),
    handle(request, visit) {
      const context = {
        settings,
        silenceMs,
        chargeEveryMs,
        ...callContext(
          { ...visit, keepOpen: (ms) => (keptOpen.push(ms), visit.keepOpen!(ms)) },
          drain,
          (work) => void settlements.push(work),
        ),
        ...(options.settlements && { settlements: options.settlements }),
        holdWaits,
      };
      const handle = (given: GatewayContext) => handleGateway(request, deps, given);
      return options.timeLimitMs ? runWithTimeLimit(options.timeLimitMs, context, handle) : handle(context);
    },
  };
  const requestListener = createRequestListener({ routes: [route], siteUrl: undefined, headers: {} });
  const server = createWebServer(requestListener, { idleMsMax });
  const disconnects: Promise<unknown>[] = [];
  server.on("request", (_, response) =>
    disconnects.push(new Promise((closed) => response.on("close", closed))),
  );
  const url = `${await listen(server)}/api/gateway`;

  const putModel = (name: string, fields: object = {}) =>
    product.operator(`PUT /models/${encodeURIComponent(name)}`, {
      protocol: "openai",
      baseUrl: `${upstreamUrl}/v1`,
      maxOutputTokens: 4_000,
      ...fields,
    });
  await putModel("gpt", { upstreamModel: "gpt-real" });
  await putModel("claude", { protocol: "anthropic" });
  const acme = await product.customer("acme", { limits: { tokens: limit }, jobsPerMinute: 10_000 });
  const key: string = (await product.service("POST /customers/acme/keys", {})).secret;
  return {
    ...product,
    deps,
    url,
    bodyBudget: route.bodyBudget!,
    upstream,
    upstreamUrl,
    database,
    admissions,
    disconnects,
    keptOpen,
    logged,
    answered,
    drain,
    putModel,
    acme,
    key,
    openai: new OpenAI({ baseURL: `${url}/v1`, apiKey: key, maxRetries: 0 }),
    anthropic: new Anthropic({ baseURL: url, apiKey: key, authToken: null, maxRetries: 0 }),
    post: (path: string, body: object | string, headers: object = {}) =>
      fetch(`${url}/v1${path}`, {
        method: "POST",
        headers: { authorization: `Bearer ${key}`, ...headers },
        body: typeof body === "string" ? body : JSON.stringify(body),
      }),
    /** Waits until every call is billed and nothing is held, and returns the newest job. */
    async billed(this: void) {
      await Promise.all(settlements);
      expect((await acme("GET /usage")).heldUnits).toBe(0);
      return (await acme("GET /jobs")).jobs[0];
    },
  };
}

export type Gateway = Awaited<ReturnType<typeof openGateway>>;
