import pino, { type DestinationStream, type Level } from "pino";
import type { LogEvent } from "../deps.ts";

/** Events that are not listed are errors. */
const LEVELS: Readonly<Record<string, Level>> = {
  request: "info",
  spool_claimed: "info",
  spool_works_again: "info",
  clicks_left: "warn",
  clicks_throttled: "warn",
  clicks_without_spool: "warn",
  clients_not_told_apart: "warn",
  limit_refresh_failed: "warn",
  model_calls_cut: "warn",
  session_not_renewed: "warn",
  spool_left: "warn",
  target_refused: "warn",
  too_many_connections: "warn",
  usage_file_saved: "warn",
};

/** Writes each event as one JSON line, with `level` and an ISO 8601 `time`. */
export function createLog(destination: DestinationStream): (event: LogEvent) => void {
  const logger = pino(
    { base: null, timestamp: pino.stdTimeFunctions.isoTime, formatters: { level: (level) => ({ level }) } },
    destination,
  );
  return (event) => logger[LEVELS[event.event] ?? "error"](event);
}
