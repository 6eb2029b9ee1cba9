/**
 * Convex's sync endpoint, `/api/<version>/sync`. It accepts WebSocket upgrades from the HTTP server, and keeps the
 * connections alive. A web page can connect only from a loopback origin, whichever host name it uses.
 */
import type { IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import { WebSocketServer, type WebSocket } from "ws";
import type { Engine } from "../engine.ts";
import { isLoopbackHost, isLoopbackOrigin } from "../loopback.ts";
import type { Authenticate } from "./authenticate.ts";
import { Connection, type SyncHost } from "./connection.ts";
import { HEARTBEAT_TIMES, nextHeartbeatAction, type HeartbeatTimes } from "./heartbeat.ts";
import { LiveQueries } from "./live-queries.ts";
import { MutationRecords } from "./mutation-records.ts";
import { PUBLIC_SYNC_PATH } from "../../shared/public-sync.ts";
import { PUBLIC_LIMITS } from "./public-access.ts";

export interface SyncOptions {
  authenticate: Authenticate;
  /** The wall clock, used for token expiry and idle times. */
  nowMs: () => number;
  heartbeat?: HeartbeatTimes;
}

const SYNC_PATH = /^\/+api\/(?:[^/?]+\/)?sync(?:\?|$)/;
/**
 * The maximum size of a WebSocket frame. It allows for 16 MiB of arguments, and for a reconnecting client that adds all
 * of its queries in one frame.
 */
const FRAME_BYTES_MAX = 64 * 1024 * 1024;
const CLOSE_RESTARTING = 1012;
/** How long clients have to complete the closing handshake. */
const CLOSE_WITHIN_MS = 1_000;

export class SyncServer {
  private readonly connections = new Map<WebSocket, Connection>();
  private readonly sockets = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    maxPayload: FRAME_BYTES_MAX,
  });
  private readonly publicSockets = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    maxPayload: PUBLIC_LIMITS.messageBytes,
  });
  private readonly host: SyncHost;
  private readonly timer: NodeJS.Timeout;
  private isClosed = false;
  private readonly options: SyncOptions;

  constructor({ runtime }: Engine, options: SyncOptions) {
    this.options = options;
    const { authenticate, nowMs, heartbeat = HEARTBEAT_TIMES } = options;
    const live = new LiveQueries(runtime);
    const records = new MutationRecords(runtime);
    this.host = { runtime, live, records, authenticate, nowMs };
    records.start();
    this.timer = setInterval(() => this.beat(heartbeat), heartbeat.probeEveryMs);
    this.timer.unref();
  }

  /** Serves an HTTP upgrade request. */
  upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    socket.on("error", () => undefined);
    const { host, origin } = request.headers;
    if (!isLoopbackHost(host) || (origin !== undefined && !isLoopbackOrigin(origin)))
      return refuseUpgrade(socket, "403 Forbidden", "Only loopback hosts and origins are served.");
    const isPublic = request.url === PUBLIC_SYNC_PATH;
    if (!isPublic && !SYNC_PATH.test(request.url ?? ""))
      return refuseUpgrade(socket, "404 Not Found", "There is no WebSocket here.");
    if (this.isClosed) return refuseUpgrade(socket, "503 Service Unavailable", "Shutting down.");
    (isPublic ? this.publicSockets : this.sockets).handleUpgrade(request, socket, head, (client) => {
      const connection = new Connection(
        this.host,
        client,
        {
          ip: request.socket.remoteAddress ?? null,
          userAgent: request.headers["user-agent"] ?? null,
        },
        isPublic,
      );
      this.connections.set(client, connection);
      client.once("close", () => this.connections.delete(client));
    });
  }

  /** Closes all connections with a code that makes clients reconnect. */
  close(): void {
    this.isClosed = true;
    clearInterval(this.timer);
    this.host.records.stop();
    this.host.live.close();
    for (const [socket, connection] of this.connections) {
      connection.close(CLOSE_RESTARTING, "Restarting");
      setTimeout(() => socket.terminate(), CLOSE_WITHIN_MS).unref();
    }
  }

  private beat(times: HeartbeatTimes): void {
    const nowMs = this.options.nowMs();
    for (const [socket, connection] of this.connections) {
      const { outbox, unansweredProbes } = connection;
      const due = nextHeartbeatAction(times, nowMs, outbox.lastSentMs, unansweredProbes);
      if (due === "drop") {
        socket.terminate();
        continue;
      }
      if (due === "ping") outbox.send('{"type":"Ping"}');
      if (socket.readyState !== socket.OPEN) continue;
      socket.ping();
      connection.unansweredProbes += 1;
    }
  }
}

export function refuseUpgrade(socket: Duplex, status: string, text: string): void {
  // Destroy the socket explicitly: the HTTP server no longer manages it, and a client could keep its side open forever.
  socket.once("finish", () => socket.destroy());
  socket.end(
    `HTTP/1.1 ${status}\r\nConnection: close\r\nContent-Type: text/plain\r\nContent-Length: ${text.length}\r\n\r\n${text}`,
  );
}
