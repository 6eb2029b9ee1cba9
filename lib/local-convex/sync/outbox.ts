/**
 * Sends messages over one socket. It splits large transitions into chunks, and applies backpressure if the client reads
 * slowly.
 */
import type { WebSocket } from "ws";

/**
 * The maximum number of unsent transitions for a slow client. Once this many are waiting, no new query results are
 * computed until the client has caught up.
 */
const TRANSITIONS_UNSENT_MAX = 2;
/** The chunk size for large transitions. Clients accept any size, but a larger message blocks their socket for too long. */
const CHUNK_CHARS = 5 * 1024 * 1024;

export class Outbox {
  lastSentMs: number;
  private unsent = 0;
  private transitionsCut = 0;
  private wake: (() => void) | null = null;
  private readonly socket: WebSocket;
  private readonly nowMs: () => number;

  constructor(socket: WebSocket, nowMs: () => number) {
    this.socket = socket;
    this.nowMs = nowMs;
    this.lastSentMs = nowMs();
    socket.once("close", () => this.wake?.());
  }

  send(text: string, onSent?: () => void): void {
    if (this.socket.readyState !== this.socket.OPEN) return;
    this.lastSentMs = this.nowMs();
    this.socket.send(text, () => onSent?.());
  }

  sendTransition(text: string): void {
    this.unsent++;
    const onSent = (): void => {
      this.unsent--;
      this.wake?.();
    };
    if (text.length <= CHUNK_CHARS) return this.send(text, onSent);
    const totalParts = Math.ceil(text.length / CHUNK_CHARS);
    const transitionId = String(this.transitionsCut++);
    for (let partNumber = 0; partNumber < totalParts; partNumber++) {
      const chunk = text.slice(partNumber * CHUNK_CHARS, (partNumber + 1) * CHUNK_CHARS);
      const piece = { type: "TransitionChunk", chunk, partNumber, totalParts, transitionId };
      this.send(JSON.stringify(piece), partNumber === totalParts - 1 ? onSent : undefined);
    }
  }

  /** Resolves when another transition may be sent, or when the socket has closed. */
  async ready(): Promise<void> {
    while (this.unsent >= TRANSITIONS_UNSENT_MAX && this.socket.readyState === this.socket.OPEN) {
      await new Promise<void>((resolve) => {
        this.wake = resolve;
      });
    }
    this.wake = null;
  }
}
