import { SECOND_MS } from "../../shared/durations.ts";
import { ApiProblem } from "../api/answers.ts";
import type { Visit } from "./guards.ts";
import { heldBackCounts } from "./throttle-counts.ts";

export interface RoomLimits {
  readonly allBytesMax: number;
  readonly clientBytesMax: number;
  readonly freeBytes: number;
  /** Further room, for clients that hold no more than `clientBytesMax`. */
  readonly reserve?: { readonly bytes: number; readonly clientBytesMax: number };
}

const LIMITS: RoomLimits = {
  /** A body is copied and parsed while it is judged, so the process may need a few times as much. */
  allBytesMax: 64 * 1024 * 1024,
  /** Three webhooks of the greatest length, or thousands as they are. Eight clients that flood fill the room. */
  clientBytesMax: 8 * 1024 * 1024,
  /**
   * What each client has also when others fill the room: a few webhooks as they are. Networks to flood from cost
   * little, connections are 10,000 at most, so this adds 160 MB in the worst case.
   */
  freeBytes: 16 * 1024,
};

/** What Node needs for a piece of a body besides its bytes (measured: 540), for those who send them one by one. */
const PIECE_BYTES = 512;
/** Bodies come and go within moments; only those of a flood stay. */
const RETRY_AFTER_MS = SECOND_MS;

/**
 * Bounds what bodies take of the memory, from their first byte until their request is answered. A client is an address, or
 * the owner that a guard assigns.
 */
export class BodyRoom {
  readonly #limits: RoomLimits;
  readonly #clients = new Map<string, number>();
  #bytes = 0;

  constructor(limits = LIMITS) {
    this.#limits = limits;
  }

  /** What is held at this moment, for all clients. */
  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Lets `act` read the body of a visit, and gives its room back however that ends. Where there is no room left, the body
   * throws `ApiProblem` to whoever reads it. A route whose own limit is larger gets room for one such body.
   */
  async during<T>(visit: Visit, act: (visit: Visit) => Promise<T>, routeBytesMax = 0): Promise<T> {
    const { request } = visit;
    const { body } = request;
    if (body === null) return await act(visit);
    let client = visit.client();
    const usual = this.#limits.clientBytesMax;
    // Half as much again covers PIECE_BYTES for pieces the size of a network packet.
    const clientBytesMax = routeBytesMax > LIMITS.clientBytesMax ? routeBytesMax * 1.5 : usual;
    let held = 0;
    const take = (bytes: number): void => {
      this.#take(client, bytes, clientBytesMax);
      held += bytes;
    };
    try {
      const assignBody = (owner: string): void => void (client = owner);
      // V8 builds a new object shape each time a spread is followed by a new property.
      return await act({ assignBody, ...visit, request: { ...request, body: counted(body, take) } });
    } finally {
      this.#add(client, -held);
    }
  }

  #take(client: string, bytes: number, clientBytesMax: number): void {
    const { allBytesMax, freeBytes, reserve } = this.#limits;
    const ofClient = (this.#clients.get(client) ?? 0) + bytes;
    if (ofClient > clientBytesMax) {
      throw refusal("too_many_requests", "Too many concurrent uploads from this customer or IP address.");
    }
    const reservedBytes = reserve && ofClient <= reserve.clientBytesMax ? reserve.bytes : 0;
    if (this.#bytes + bytes > allBytesMax + reservedBytes && ofClient > freeBytes) {
      throw refusal("busy", "Too many concurrent uploads.");
    }
    this.#add(client, bytes);
  }

  #add(client: string, bytes: number): void {
    const ofClient = (this.#clients.get(client) ?? 0) + bytes;
    if (ofClient === 0) this.#clients.delete(client);
    else this.#clients.set(client, ofClient);
    this.#bytes += bytes;
  }
}

async function* counted(
  body: AsyncIterable<Uint8Array>,
  take: (bytes: number) => void,
): AsyncGenerator<Uint8Array> {
  for await (const piece of body) {
    take(piece.byteLength + PIECE_BYTES);
    yield piece;
  }
}

function refusal(code: "too_many_requests" | "busy", detail: string): ApiProblem {
  heldBackCounts().bodies += 1;
  return new ApiProblem(code, `${detail} Retry the request.`, { retryAfterMs: RETRY_AFTER_MS });
}
