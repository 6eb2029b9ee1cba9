/**
 * The three ways a call can fail. They are separate classes because clients see them differently: a function that ran
 * and failed gets HTTP 200 with `status: "error"`, while a request that could not run gets another status with
 * `{code, message}`.
 */

/** A user function threw, or violated a rule such as a limit. `data` is set only for a ConvexError. */
export class FunctionError extends Error {
  override readonly name = "FunctionError";
  /** Convex-encoded JSON, present only when the function threw a ConvexError. */
  readonly data?: unknown;
  /** The lines that the function logged before it failed. */
  logLines: readonly string[] = [];
  /** The first line of `message` is `Uncaught <Name>: <text>`; stack lines follow. */
  constructor(message: string, options: { data?: unknown; cause?: unknown } = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    if ("data" in options) this.data = options.data;
  }
}

/** A request that could not be run at all; `status` is its HTTP status, `code` is stable. */
export class RequestError extends Error {
  override readonly name = "RequestError";
  readonly status: number;
  readonly code: string;
  constructor(status: number, code: string, message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.status = status;
    this.code = code;
  }
}

/** The database file cannot be used. The process prints this one-line message and exits, without overwriting anything. */
export class StorageError extends Error {
  override readonly name = "StorageError";
  readonly code:
    | "not_a_database"
    | "foreign_database"
    | "wrong_version"
    | "locked"
    | "corrupt"
    | "lost"
    | "full"
    | "io";
  constructor(
    code:
      | "not_a_database"
      | "foreign_database"
      | "wrong_version"
      | "locked"
      | "corrupt"
      | "lost"
      | "full"
      | "io",
    message: string,
    options?: { cause?: unknown },
  ) {
    super(message, options);
    this.code = code;
  }
}

/**
 * Thrown inside a transaction when another commit has invalidated its reads. The attempt fails even if user code
 * catches the error.
 */
export class ConflictError extends Error {
  override readonly name = "ConflictError";
  readonly table: string;
  constructor(table: string) {
    super(
      `Documents read from or written to the "${table}" table changed while this mutation was being run and on ` +
        "every subsequent retry. See https://docs.convex.dev/error#1",
    );
    this.table = table;
  }
}

/** Returns a one-line error for a Convex feature that this engine deliberately does not support. */
export function notSupported(what: string): Error {
  return new Error(`${what} is not supported by local-convex. Use a Convex deployment for it.`);
}
