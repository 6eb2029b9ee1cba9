/** The parts of Convex's library that the direct database falls back to. They come from the functions' own bundle. */
import type { JsonValue } from "../values/json.ts";

/** The bundle's entry file exports them under this name, which no module path can have. */
export const LIBRARY_EXPORT = "convex library";
export const LIBRARY_ENTRY = `import { queryGeneric, mutationGeneric } from "convex/server";
import { ConvexError, jsonToConvex } from "convex/values";
const library = { queryGeneric, mutationGeneric, ConvexError, jsonToConvex };
export { library as "${LIBRARY_EXPORT}" };`;

/** Its arguments are whatever a function passes, including invalid ones. */
type Method<Result = unknown> = (...args: unknown[]) => Result;

export interface LibraryQuery extends AsyncIterable<unknown> {
  readonly [method: string]: Method;
}

export interface LibraryDb {
  readonly system: unknown;
  readonly vars: unknown;
  readonly table: Method;
  readonly query: Method<LibraryQuery>;
  readonly normalizeId: Method;
  readonly get: Method<Promise<unknown>>;
  readonly insert: Method<Promise<unknown>>;
  readonly patch: Method<Promise<unknown>>;
  readonly replace: Method<Promise<unknown>>;
  readonly delete: Method<Promise<unknown>>;
}

interface LibraryContext {
  readonly db: LibraryDb;
}

export interface LibraryExports {
  queryGeneric(handler: (ctx: LibraryContext) => unknown): { invokeQuery(args: string): Promise<string> };
  mutationGeneric(handler: (ctx: LibraryContext) => unknown): {
    invokeMutation(args: string): Promise<string>;
  };
  readonly ConvexError: new (message: string) => Error;
  readonly jsonToConvex: (value: JsonValue) => unknown;
}

export interface Library {
  /** The library's contexts hold no state, so all calls share one of each kind. */
  readonly contexts: Readonly<Record<"query" | "mutation", LibraryContext>>;
  readonly decode: (value: JsonValue) => unknown;
  /** What a function catches when a system call has thrown `error`. */
  readonly rethrown: (error: Error & { data?: JsonValue }) => Error;
  /** Encodes what `outcome` returns or throws, as the library does for a handler. */
  readonly encodeOutcome: (outcome: () => unknown) => Promise<string>;
}

const NO_ARGS = "[{}]";

export function openLibrary(exports: LibraryExports): Library {
  const contexts = {} as Record<"query" | "mutation", LibraryContext>;
  void exports.queryGeneric((ctx) => void (contexts.query = ctx)).invokeQuery(NO_ARGS);
  void exports.mutationGeneric((ctx) => void (contexts.mutation = ctx)).invokeMutation(NO_ARGS);
  return {
    contexts,
    decode: exports.jsonToConvex,
    rethrown: ({ message, data }) =>
      data === undefined
        ? new Error(message)
        : Object.assign(new exports.ConvexError(message), { data: exports.jsonToConvex(data) }),
    encodeOutcome: (outcome) => exports.queryGeneric(outcome).invokeQuery(NO_ARGS),
  };
}
