import { getHeapStatistics } from "node:v8";
import { SECOND_MS } from "../../shared/durations.ts";
import { ApiProblem } from "../api/responses.ts";
import type { IncomingRequest } from "./guards.ts";
import { throttleCounts } from "./throttle-counts.ts";

export interface BodyBudgetLimits {
  readonly allBytesMax: number;
  readonly clientBytesMax: number;
  readonly freeBytes: number;
  /** Extra memory that only clients with small bodies may use: those holding at most `reserve.clientBytesMax`. */
  readonly reserve?: { readonly bytes: number; readonly clientBytesMax: number };
}

const LIMITS: BodyBudgetLimits = {
  /**
   * The total for all clients. A body is copied and parsed during validation, so the process may need a few times as
   * much.
   */
  allBytesMax: 64 * 1024 * 1024,
  /** Enough for three webhooks of the maximum size, or thousands of typical ones. Eight flooding clients fill the total. */
  clientBytesMax: 8 * 1024 * 1024,
  /**
   * Each client gets this much even if others have filled the total, which is enough for a few typical webhooks. An
   * attacker can easily use many networks, but there are at most 10,000 connections, so this adds at most 160 MB.
   */
  freeBytes: 16 * 1024,
};

/** Node's overhead for each chunk of a body (measured at 540 bytes). It matters when a client sends single bytes. */
const CHUNK_OVERHEAD_BYTES = 512;
/** The retry delay is short, because bodies are normally released within moments. */
const RETRY_AFTER_MS = SECOND_MS;
/** The heap that a web process needs for its code, its pages and its open connections. */
export const BASE_HEAP_BYTES = 128 * 1024 * 1024;

/** The limit of the heap's old generation. V8 reports only a total, which can be 192 MB more. */
export function heapBytesMax(): number {
  const flags = [process.env.NODE_OPTIONS, ...process.execArgv].join(" ");
  const megabytes = [...flags.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1)?.[1];
  return Math.min(Number(megabytes) * 1024 * 1024 || Infinity, getHeapStatistics().heap_size_limit);
}

/**
 * Limits the memory that request bodies use, from their first byte until the response. Memory is counted per client. A
 * client is an IP address, unless the route's rate limiter names an owner for the request.
 */
export class BodyBudget {
  readonly #limits: BodyBudgetLimits;
  readonly #clients = new Map<string, number>();
  /** The part of the total and the reserve that the heap can hold, at most 1. Each budget may use all of the spare heap. */
  readonly #scale: number;
  #bytes = 0;

  constructor(limits = LIMITS, heapBytes: number = heapBytesMax()) {
    this.#limits = limits;
    // A single character beyond Latin-1 makes a body's text take two bytes for every character.
    const fitBytes = Math.max(heapBytes - BASE_HEAP_BYTES, heapBytes / 4) / 2;
    this.#scale = Math.min(1, fitBytes / (limits.allBytesMax + (limits.reserve?.bytes ?? 0)));
  }

  /** The bytes currently held for all clients. */
  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Runs `handle` with the request's body counted against the budget, and releases those bytes when it ends. If the budget
   * is exhausted, reading the body throws `ApiProblem`. A route with a larger body limit gets enough for one such body.
   */
  async during<T>(
    inbound: IncomingRequest,
    handle: (inbound: IncomingRequest) => Promise<T>,
    routeBytesMax = 0,
  ): Promise<T> {
    const { request } = inbound;
    const { body } = request;
    if (body === null) return await handle(inbound);
    let client = inbound.client();
    const usual = this.#limits.clientBytesMax;
    // The extra 50% covers `CHUNK_OVERHEAD_BYTES` for chunks the size of a network packet.
    const clientBytesMax = routeBytesMax > LIMITS.clientBytesMax ? routeBytesMax * 1.5 : usual;
    let held = 0;
    const take = (bytes: number): void => {
      this.#take(client, bytes, clientBytesMax);
      held += bytes;
    };
    try {
      const assignBody = (owner: string): void => void (client = owner);
      return await handle({ assignBody, ...inbound, request: { ...request, body: counted(body, take) } });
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
    if (this.#bytes + bytes > (allBytesMax + reservedBytes) * this.#scale && ofClient > freeBytes) {
      throw refusal("busy", "The server has no memory left for more request bodies.");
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
    take(piece.byteLength + CHUNK_OVERHEAD_BYTES);
    yield piece;
  }
}

function refusal(code: "too_many_requests" | "busy", detail: string): ApiProblem {
  throttleCounts().bodies += 1;
  return new ApiProblem(code, `${detail} Retry the request.`, { retryAfterMs: RETRY_AFTER_MS });
}
