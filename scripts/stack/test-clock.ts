import { existsSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { formatClockState, startingState, type ClockState } from "../../lib/shared/clock.ts";
import { PRIVATE_FILE_MODE } from "../../lib/shared/private-files.ts";
import { CliError } from "../support/cli.ts";

export function clockFile(dataDir: string): string {
  return join(dataDir, "clock.json");
}

/** A data directory that has used a test clock must keep it, because its rows may be dated in the future. Throws CliError. */
export function checkClock(dataDir: string, testClock: boolean): void {
  if (testClock || !existsSync(clockFile(dataDir))) return;
  throw new CliError(
    `${dataDir} was used with --test-clock and its time may be ahead; start with --test-clock, or choose another --data-dir`,
  );
}

/** Returns the clock file of a stack with --test-clock, and creates it at the first start. */
export function prepareClock(dataDir: string, testClock: boolean, realMs: number): string | null {
  if (!testClock) return null;
  const path = clockFile(dataDir);
  if (!existsSync(path)) replaceClock(path, startingState(realMs));
  return path;
}

/** Replaces the clock file atomically, so that a reader sees either the old or the new state. */
export function replaceClock(path: string, state: ClockState): void {
  const aside = `${path}.${process.pid}.new`;
  writeFileSync(aside, formatClockState(state), { flush: true, mode: PRIVATE_FILE_MODE });
  renameSync(aside, path);
}
