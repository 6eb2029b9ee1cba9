import { holdfastBackend } from "./holdfast-backend.ts";
import { START_MS } from "./local-backend.ts";
import { SERVER_SECRET } from "./signed-in.ts";

export interface Calls {
  query<Answer>(path: string, args: Record<string, unknown>): Promise<Answer>;
  mutation<Answer>(path: string, args: Record<string, unknown>): Promise<Answer>;
  action<Answer>(path: string, args: Record<string, unknown>): Promise<Answer>;
}

/** The claims of a verified token: the user's id and permissions. */
export interface Identity {
  readonly subject: string;
  readonly permissions?: string[];
}

/** A running deployment of `convex/` with a manual clock. */
export interface Backend extends Calls {
  /** Returns a client that calls as a browser signed in as that user. */
  as(identity: Identity): Calls;
  /** Advances the clock, and runs the scheduled functions and crons that become due, in time order. */
  advanceMs(ms: number): Promise<void>;
  /** Moves the clock in one step, so that the crons in between do not run. */
  setClockMs(atMs: number): void;
  nowMs(): number;
  /** Returns every row of a table, oldest first. It can also read `_scheduled_functions`. */
  readAll<Row extends StoredRow>(table: string): Promise<Row[]>;
  /** Patches a row directly, bypassing the product's rules, for tests of damaged rows. */
  patchRow(id: string, fields: Record<string, unknown>): Promise<void>;
  /** Returns how many times a transaction was rerun after a conflict. */
  conflictCount(): number;
  /** Returns the number of function runs so far, from any caller. */
  functionCalls(): number;
  close(): Promise<void>;
}

export interface StoredRow {
  readonly _id: string;
  readonly _creationTime: number;
}

export const PREVIOUS_SERVER_SECRET = "b".repeat(64);
export const OPERATOR_KEY_HASH = "0f".repeat(32);
/** Nothing listens at this URL. Tests that sign in start their own issuer. */
export const KINDE_ISSUER_URL = "http://127.0.0.1:3220";
export const SHORT_URL = "https://hold.example";

/** The environment variables that every backend gives to the functions. */
export const BACKEND_ENV = {
  // The space after the comma is deliberate, because operators write lists that way.
  HOLDFAST_SERVER_SECRETS: `${SERVER_SECRET}, ${PREVIOUS_SERVER_SECRET}`,
  HOLDFAST_OPERATOR_KEY_HASH: OPERATOR_KEY_HASH,
  KINDE_ISSUER_URL,
  HOLDFAST_SHORT_URL: SHORT_URL,
};

export interface BackendOptions {
  /** The clock's initial time. */
  readonly startMs?: number;
  /** How many transactions can run at once, and therefore conflict. */
  readonly concurrency?: number;
  /** Called with the table's name before each write. Throw to fail the write. */
  readonly beforeWrite?: (table: string) => void;
  /** Called before each commit. Return true to simulate a conflict. */
  readonly conflict?: () => boolean;
  /** Returns milliseconds to add to the engine's elapsed time, to simulate a slow run. */
  readonly aheadMs?: () => number;
  /** Environment variables for the functions, in addition to `BACKEND_ENV`. */
  readonly env?: Record<string, string>;
  /** The database file. Opening the same file again restores its rows. */
  readonly dataFile?: string;
}

export { SERVER_SECRET, START_MS };

/** Creates an empty deployment on the local engine. */
export async function createBackend(options: BackendOptions = {}): Promise<Backend> {
  return await holdfastBackend({
    ...options,
    startMs: options.startMs ?? START_MS,
    env: { ...BACKEND_ENV, ...options.env },
  });
}
