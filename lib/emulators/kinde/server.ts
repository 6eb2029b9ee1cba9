/**
 * The emulator's HTTP server. Each request passes through the host check, routing, fault injection and its endpoint.
 * The server binds to loopback and accepts only a loopback Host header, which protects it from DNS rebinding.
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { accountRoutes } from "./account-api.ts";
import { errorResponse, Refusal, type EmulatorResponse } from "./responses.ts";
import { authorizeRoutes } from "./authorize.ts";
import type { Catalogue } from "./catalogue.ts";
import type { EmulatorConfig } from "./config.ts";
import type { EmulatorRequest, ChangeSource, Emulator, Route } from "./context.ts";
import { authorizeControl, controlRoutes } from "./control.ts";
import { discoveryRoutes } from "./discovery.ts";
import { truncateBody, faultEffectOf } from "./fault-effects.ts";
import { Faults } from "./faults.ts";
import { openKeys } from "./keys.ts";
import { isLoopbackHost, isLoopbackHostHeader } from "./loopback.ts";
import { managementBillingRoutes } from "./management-billing.ts";
import { managementMeterRoutes } from "./management-meters.ts";
import { managementUserRoutes } from "./management-users.ts";
import { organizationRoutes } from "./organization-routes.ts";
import { portalRoutes } from "./portal.ts";
import { readBody } from "./request-body.ts";
import { RequestLog } from "./request-log.ts";
import { matchRoute } from "./router.ts";
import type { Storage } from "./storage.ts";
import { tokenRoutes } from "./token-endpoint.ts";
import { managementWebhookRoutes } from "./webhooks-api.ts";
import { DeliveryClock } from "./webhooks-clock.ts";
import { webhookControlRoutes } from "./webhooks-control.ts";
import { syncDefaultEndpoint } from "./webhooks-endpoints.ts";
import { WebhookSender } from "./webhooks-sender.ts";

export interface EmulatorOptions {
  readonly config: EmulatorConfig;
  readonly catalogue: Catalogue;
  readonly storage: Storage;
  readonly host: string;
  /** 0 selects a free port. */
  readonly port: number;
  readonly wallNowMs: () => number;
  readonly nowMs: () => number;
  /** Called with unexpected internal errors, such as an exception in a handler. */
  readonly report: (error: unknown) => void;
}

export interface RunningEmulator {
  readonly issuer: string;
  close(): Promise<void>;
}

/** All of the emulator's routes except the control API (`controlRoutes` and `webhookControlRoutes`). */
export const PUBLIC_ROUTES: readonly Route[] = [
  ...discoveryRoutes,
  ...authorizeRoutes,
  ...tokenRoutes,
  ...accountRoutes,
  ...managementUserRoutes,
  ...managementBillingRoutes,
  ...managementMeterRoutes,
  ...managementWebhookRoutes,
  ...portalRoutes,
  ...organizationRoutes,
];

/**
 * Starts the server. Throws a one-line error if the host is not loopback or the port is in use. The caller must close
 * the storage.
 */
export async function startEmulator(options: EmulatorOptions): Promise<RunningEmulator> {
  const { host, config, catalogue, storage, wallNowMs, nowMs } = options;
  if (!isLoopbackHost(host))
    throw new Error(`--host ${host} is not loopback; the emulator is for this machine only.`);
  const keys = openKeys(storage, wallNowMs());
  const server = createServer();
  await listen(server, options);
  const { port } = server.address() as AddressInfo;
  const issuer = `http://${host.includes(":") ? `[${host}]` : host}:${port}`;
  const deliveryClock = DeliveryClock.open(storage, wallNowMs, config.webhookTimeScale);
  const context = { config, catalogue, storage, keys, issuer, wallNowMs, nowMs, deliveryClock };
  const service = new Service({ ...context, source: "admin" }, options.report);
  server.on("request", (request, response) => void service.serve(request, response));
  return {
    issuer,
    async close() {
      service.stop();
      await new Promise<void>((resolve) => {
        server.close(() => resolve());
        // Close the open connections too. Otherwise, a request that a fault has left hanging would keep the server open
        // forever.
        server.closeAllConnections();
      });
    },
  };
}

class Service {
  private readonly faults = new Faults();
  private readonly log = new RequestLog();
  private readonly sender: WebhookSender;
  private readonly routes: readonly Route[];
  private readonly timers = new Set<NodeJS.Timeout>();
  private readonly emulator: Emulator;
  private readonly report: (error: unknown) => void;

  constructor(emulator: Emulator, report: (error: unknown) => void) {
    this.emulator = emulator;
    this.report = report;
    this.sender = new WebhookSender(emulator, this.faults, report);
    this.routes = [
      ...PUBLIC_ROUTES,
      ...controlRoutes(this.faults, this.log),
      ...webhookControlRoutes(this.sender),
    ];
    syncDefaultEndpoint(emulator);
    this.sender.wake();
  }

  async serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    try {
      const call = await readCall(request);
      if (call.path.startsWith("/control")) {
        authorizeControl(this.emulator, call);
        return send(response, call, this.run(call));
      }
      await this.serveWithFaults(call, request, response);
    } catch (error) {
      if (response.headersSent || response.destroyed) return;
      send(response, null, this.failure(error));
    }
  }

  /** Stops sending webhooks and drops pending delayed writes, as a shutdown of the real service would. */
  stop(): void {
    this.sender.stop();
    for (const timer of this.timers) clearTimeout(timer);
  }

  private async serveWithFaults(
    call: EmulatorRequest,
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> {
    const { emulator, faults } = this;
    const nowMs = emulator.wallNowMs();
    const { method, path } = call;
    const triggered = faults.trigger(method, path, nowMs);
    const entry = this.log.add({ atMs: nowMs, method, path, faults: triggered.names });
    for (const { fault, settings } of triggered.preHandler) {
      if (fault === "slow") await this.wait(settings.delayMs);
      else emulator.keys.rotate(nowMs, { retireOld: settings.retireOld });
    }
    const callWithFaults = { ...call, handlerFaults: triggered.handlerFaults };
    const effect =
      triggered.terminal === null
        ? null
        : faultEffectOf(triggered.terminal.fault, triggered.terminal.settings, path);
    switch (effect?.kind) {
      case "hang":
        return;
      case "hang_up":
        if (effect.runs === "before") this.run(callWithFaults);
        else this.later(effect.lateMs, () => this.run(callWithFaults));
        request.socket.destroy();
        return;
    }
    const result = effect?.kind === "answer" ? effect.response : this.run(callWithFaults);
    const sent = effect?.kind === "cut_body" ? truncateBody(result) : result;
    entry.status = sent.status;
    send(response, call, sent);
  }

  /**
   * Runs the endpoint in one transaction. If the handler throws a `Refusal`, its writes are rolled back and the error's
   * response is returned.
   */
  private run(call: EmulatorRequest): EmulatorResponse {
    try {
      const match = matchRoute(this.routes, call.method, call.path);
      if (match.kind === "not_found")
        return errorResponse(404, "ROUTE_NOT_FOUND", "The emulator does not implement this path.");
      if (match.kind === "wrong_method") {
        const result = errorResponse(405, "METHOD_NOT_ALLOWED", `Allowed methods: ${match.allow}.`);
        return { ...result, headers: { ...result.headers, allow: match.allow } };
      }
      const { route, params } = match;
      const emulator = { ...this.emulator, source: sourceOf(call.path) };
      return emulator.storage.transaction(() => route.handler(emulator, { ...call, params }));
    } catch (error) {
      return this.failure(error);
    } finally {
      this.sender.wake();
    }
  }

  private failure(error: unknown): EmulatorResponse {
    if (error instanceof Refusal) return error.response;
    this.report(error);
    return errorResponse(500, "EMULATOR_FAILED", "Internal emulator error. Check its log.");
  }

  private wait(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.later(delayMs, resolve));
  }

  private later(delayMs: number, work: () => void): void {
    const timer = setTimeout(() => {
      this.timers.delete(timer);
      work();
    }, delayMs);
    this.timers.add(timer);
  }
}

/**
 * Infers the kind of caller from the path: operators use the control API, machines the management API, and users the
 * pages and the account API.
 */
function sourceOf(path: string): ChangeSource {
  if (path.startsWith("/control")) return "admin";
  return path.startsWith("/api/") ? "api" : "user";
}

async function readCall(request: IncomingMessage): Promise<EmulatorRequest> {
  if (!isLoopbackHostHeader(request.headers.host)) {
    throw new Refusal(errorResponse(403, "HOST_REFUSED", "The Host header must be a loopback address."));
  }
  const url = URL.parse((request.url ?? "/").replace(/^\/+/, "/"), "http://localhost");
  if (url === null)
    throw new Refusal(errorResponse(400, "INVALID_REQUEST", "The request target is not a URL."));
  const headers = Object.fromEntries(
    Object.entries(request.headers).map(([name, value]) => [name, Array.isArray(value) ? value[0] : value]),
  );
  const body = await readBody(request);
  return {
    method: request.method ?? "GET",
    path: url.pathname,
    params: {},
    query: url.searchParams,
    headers,
    body,
    handlerFaults: new Map(),
  };
}

function send(
  response: ServerResponse,
  call: EmulatorRequest | null,
  { status, headers, body }: EmulatorResponse,
): void {
  if (response.destroyed) return;
  response.writeHead(status, { ...headers, "content-length": Buffer.byteLength(body) });
  response.end(call?.method === "HEAD" ? "" : body);
}

function listen(server: Server, { host, port }: EmulatorOptions): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once("error", (error: NodeJS.ErrnoException) => {
      const inUse = `Port ${port} is in use. Choose another with --port (npm start: --kinde-port).`;
      reject(error.code === "EADDRINUSE" ? new Error(inUse) : error);
    });
    server.listen(port, host, () => resolve());
  });
}
