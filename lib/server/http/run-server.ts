import { once } from "node:events";
import type { Server } from "node:http";
import { SECOND_MS } from "../../shared/durations.ts";
import { endServer, spareAnswers } from "../../shared/end-server.ts";
import type { LogEvent } from "../deps.ts";

/**
 * Each connection takes a file descriptor and some 20 KB. So many are 200 MB, and leave descriptors for the spool and the
 * database; a proxy in front needs a few hundred. What they send is bounded by `BodyRoom`.
 */
const CONNECTIONS_MAX = 10_000;
/** How often those that rest are closed to make room, at most. */
const MAKE_ROOM_EVERY_MS = SECOND_MS;

export interface RunOptions {
  readonly hostname: string;
  readonly port: number;
  /** Ends the server. */
  readonly stop: AbortSignal;
  /** How long the answers under way may take then. */
  readonly answersWaitMs: number;
  readonly connectionsMax?: number;
  readonly log: (event: LogEvent) => void;
}

/**
 * Listens until `stop`, then finishes the answers under way. Resolves when every connection is gone, `answersWaitMs` later
 * at the latest. Rejects when it cannot listen.
 */
export async function runServer(server: Server, options: RunOptions): Promise<void> {
  const { hostname, port, stop, answersWaitMs, connectionsMax = CONNECTIONS_MAX, log } = options;
  server.maxConnections = connectionsMax;
  spareAnswers(server);
  server.listen(port, hostname);
  await once(server, "listening");
  // From here on an error is one of a connection that could not be taken: the others go on.
  server.on("error", ({ message }) => log({ event: "connection_not_taken", message }));
  makeRoomWhenFull(server, log);
  if (!stop.aborted) await once(stop, "abort");
  await endServer(server, answersWaitMs);
}

/** Beyond the maximum a connection is closed at once. Those that only rest must not keep anybody out. */
function makeRoomWhenFull(server: Server, log: RunOptions["log"]): void {
  let isDone = false;
  server.on("drop", () => {
    if (isDone) return;
    isDone = true;
    setTimeout(() => (isDone = false), MAKE_ROOM_EVERY_MS).unref();
    log({ event: "too_many_connections", connectionsMax: server.maxConnections });
    server.closeIdleConnections();
  });
}
