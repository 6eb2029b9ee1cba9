/** Where Node keeps the connection pool of `fetch`. */
const DISPATCHER = Symbol.for("undici.globalDispatcher.2");

type Dispatch = (options: object, handler: unknown) => boolean;
interface Dispatcher {
  compose(interceptor: (dispatch: Dispatch) => Dispatch): Dispatcher;
}

/**
 * Makes every `fetch` of this process use HTTP/1.1, including those of libraries. Over HTTP/2, a timeout ends only its
 * stream, so every retry would wait on the same silent connection.
 */
export function disableHttp2(): void {
  // Node creates the pool when one of its fetch classes is first used.
  Reflect.get(globalThis, "Headers");
  const globals = globalThis as { [DISPATCHER]?: Dispatcher };
  globals[DISPATCHER] &&= globals[DISPATCHER].compose(
    (dispatch) => (options, handler) => dispatch({ ...options, allowH2: false }, handler),
  );
}
