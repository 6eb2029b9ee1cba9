import type { Server } from "node:http";
import type { Socket } from "node:net";

/** How often a server that ends looks for connections that have got their answer. */
const SWEEP_EVERY_MS = 50;

/**
 * To Node a connection rests as soon as its answer has ended here, and `close` would cut off what the client has yet to
 * take. One that still sends is left for the next look. For a server that does not listen yet.
 */
export function spareAnswers(server: Server): void {
  const connections = new Set<Socket>();
  server.on("connection", (socket) => {
    connections.add(socket);
    socket.once("close", () => connections.delete(socket));
  });
  const closeIdle = server.closeIdleConnections.bind(server);
  server.closeIdleConnections = () => {
    const sending = [...connections].filter(({ writableLength }) => writableLength > 0);
    // Node tells nobody which ones rest, but it closes them by this method.
    for (const socket of sending) socket.destroy = () => socket;
    closeIdle();
    // Node counts a connection as busy until its first request. Browsers open spare ones, and so does fetch after an abort.
    for (const socket of connections) if (socket.bytesRead === 0) socket.destroy();
    for (const socket of sending) Reflect.deleteProperty(socket, "destroy");
  };
}

/**
 * Takes no more connections and resolves when all are gone. Answers under way may take `answersWaitMs`: `close` alone ends the
 * connections that rest at that instant, and waits for all others for ever.
 */
export async function endServer(server: Server, answersWaitMs: number): Promise<void> {
  const closed = new Promise<void>((resolve) => void server.close(() => resolve()));
  const sweep = setInterval(() => server.closeIdleConnections(), SWEEP_EVERY_MS);
  const cut = setTimeout(() => server.closeAllConnections(), answersWaitMs);
  await closed;
  clearInterval(sweep);
  clearTimeout(cut);
}
