import type Database from "better-sqlite3";
import { vi } from "vitest";

// Waiting for the disk only matters on power loss, which in-process tests cannot observe. Child processes and the
// system tests keep the real setting.
vi.mock("../../lib/shared/durable-commits.ts", async (importOriginal) => ({
  ...(await importOriginal<object>()),
  makeCommitsDurable: (db: Database.Database): void => void db.pragma("synchronous = OFF"),
  makeCheckpointsDurable: (db: Database.Database): void => void db.pragma("synchronous = OFF"),
  flushFile: (): Promise<void> => Promise.resolve(),
}));
