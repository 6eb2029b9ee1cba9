import type { Fetch } from "./transport.ts";

/** Where Node keeps the connection pool of `fetch`. An app can replace it, for example to use a proxy. */
const DISPATCHER = Symbol.for("undici.globalDispatcher.2");

interface Dispatcher {
  readonly isMockActive?: boolean;
  dispatch(options: object, handler: unknown): boolean;
}

const globals = globalThis as unknown as {
  readonly [DISPATCHER]: Dispatcher;
  readonly process?: { readonly versions?: { readonly undici?: string } };
};

const HTTP1_DISPATCHER: Dispatcher = {
  dispatch: (options, handler) => globals[DISPATCHER].dispatch({ ...options, allowH2: false }, handler),
  get isMockActive() {
    return globals[DISPATCHER].isMockActive;
  },
};

/** The `fetch` of other runtimes has no such pool. */
const NODE_OPTIONS =
  Number.parseInt(globals.process?.versions?.undici ?? "") >= 8 ? { dispatcher: HTTP1_DISPATCHER } : null;

/**
 * The global `fetch`, over HTTP/1.1 on Node. Over HTTP/2, a timeout ends only its stream, so every retry and health
 * check would wait on the same silent connection.
 */
export const defaultFetch: Fetch = (url, init) => fetch(url, { ...init, ...NODE_OPTIONS });
