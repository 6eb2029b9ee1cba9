import { vi } from "vitest";
import { join } from "node:path";

import { ConvexClient, type BaseConvexClientOptions } from "convex/browser";
import { WebSocket } from "ws";

import { startServer, type RunningServer, type ServerOptions } from "../../lib/local-convex/server.ts";
import type { VerifyToken } from "../../lib/local-convex/sync/authenticate.ts";
import { CallChannel } from "../../lib/server/backend/call-channel.ts";
import { localBackend, type LocalBackend, type LocalBackendOptions } from "./local-backend.ts";

/** An engine with its server and official Convex clients. `close` stops all of them. */
export interface SyncBackend {
  readonly backend: LocalBackend;
  readonly url: string;
  client(options?: Partial<BaseConvexClientOptions>): ConvexClient;
  /** Stops only the server. */
  stopServer(): Promise<void>;
  close(): Promise<void>;
}

const FUNCTIONS = join(import.meta.dirname, "../lib/local-convex/functions");

export async function startSyncBackend(
  options: Partial<LocalBackendOptions> = {},
  { verifyToken, ...serverOptions }: Partial<ServerOptions> & { verifyToken?: VerifyToken } = {},
): Promise<SyncBackend> {
  const backend = await localBackend({ functionsDir: FUNCTIONS, ...options });
  const { authenticator } = backend.engine;
  // These tests cover the protocol. Token verification is tested elsewhere, with real issuers.
  if (verifyToken !== undefined) vi.spyOn(authenticator, "verifyToken").mockImplementation(verifyToken);
  const server: RunningServer = await startServer(backend.engine, {
    host: "127.0.0.1",
    port: 0,
    ...serverOptions,
  });
  const url = `http://127.0.0.1:${server.port}`;
  const clients: ConvexClient[] = [];
  return {
    backend,
    url,
    client(clientOptions = {}) {
      const client = newClient(url, clientOptions);
      clients.push(client);
      return client;
    },
    stopServer: () => server.close(),
    async close() {
      await Promise.all(clients.map((client) => client.close()));
      await server.close();
      await backend.close();
    },
  };
}

/** Opens a call channel and waits until it is connected. */
export async function openChannel(url: string, timeoutMs = 20_000, kind: "mutation" | "query" = "mutation") {
  const channel = new CallChannel(url, kind, timeoutMs);
  const send = (path: string, args: object = {}) => channel.send(JSON.stringify({ path, args }));
  channel.connect();
  await waitUntilTrue(async () => (await send("sync:nothing")) !== null);
  return { channel, send };
}

export function newClient(url: string, options: Partial<BaseConvexClientOptions> = {}): ConvexClient {
  return new ConvexClient(url, {
    webSocketConstructor: WebSocket as never,
    logger: false,
    unsavedChangesWarning: false,
    ...options,
  });
}

/** Polls `holds` whenever the event loop is idle, until it returns true. Throws after 20 seconds. */
export async function waitUntilTrue(holds: () => boolean | Promise<boolean>): Promise<void> {
  const deadlineMs = Date.now() + 20_000;
  while (!(await holds())) {
    if (Date.now() > deadlineMs) throw new Error(`timed out waiting for: ${String(holds)}`);
    await new Promise((resolve) => {
      setTimeout(resolve, 2);
    });
  }
}
