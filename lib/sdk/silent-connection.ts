/*
 * Node's `fetch` uses HTTP/2, where a timeout ends only its stream. Every retry and health check would then wait on the
 * same silent connection. `fetch` has no option for this, but its diagnostics channel reports each request's socket.
 */

interface Socket {
  readonly alpnProtocol?: string | false;
  readonly bytesRead: number;
  destroy(): void;
}

interface SentRequest {
  readonly request: { readonly origin: string };
  readonly socket: Socket;
}

const { process } = globalThis as unknown as {
  readonly process?: {
    readonly versions?: { readonly undici?: string };
    getBuiltinModule(name: "node:diagnostics_channel"): {
      subscribe(channel: string, listener: (message: SentRequest) => void): void;
    };
  };
};

/** The `fetch` of other runtimes has no such channel. */
const HAS_HTTP2_FETCH = Number.parseInt(process?.versions?.undici ?? "") >= 8;

/** The HTTP/2 connection that was last used for each origin that the SDK calls. */
const sockets = new Map<string, Socket | null>();

const probed = new WeakSet<Socket>();
/** Short enough for a retry within the default 5 seconds. */
const PROBE_MS = 2_000;

function rememberSocket({ request: { origin }, socket }: SentRequest): void {
  if (sockets.has(origin) && socket.alpnProtocol === "h2") sockets.set(origin, socket);
}

/** Returns a function to call after a timeout, which closes the connection to `url` if that has stopped working. */
export function watchConnection(url: string): (() => void) | undefined {
  if (!HAS_HTTP2_FETCH || !/^https:/i.test(url)) return undefined;
  const { origin } = new URL(url);
  if (!sockets.has(origin)) {
    if (sockets.size === 0)
      process!
        .getBuiltinModule("node:diagnostics_channel")
        .subscribe("undici:client:sendHeaders", rememberSocket);
    sockets.set(origin, null);
  }
  const socket = sockets.get(origin);
  const bytesRead = socket?.bytesRead;
  return () => {
    if (socket && socket.bytesRead === bytesRead && !probed.has(socket)) void closeIfDead(socket, origin);
  };
}

/** A connection is also silent while its requests are merely slow, so it is closed only if a health check gets nothing either. */
async function closeIfDead(socket: Socket, origin: string): Promise<void> {
  const { bytesRead } = socket;
  probed.add(socket);
  await Promise.allSettled([
    fetch(`${origin}/api/health`, { method: "HEAD", signal: AbortSignal.timeout(PROBE_MS) }),
  ]);
  probed.delete(socket);
  if (socket.bytesRead === bytesRead) socket.destroy();
}
