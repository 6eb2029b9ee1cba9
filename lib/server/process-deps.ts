import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { createLog } from "./observability/log.ts";
import { createConvexGateway, type ConvexGateway } from "./backend/convex.ts";
import type { LogEvent, ServerDeps } from "./deps.ts";
import { batchGateCalls } from "./backend/gate-batches.ts";
import { backendPause } from "./backend/pause.ts";
import {
  type CompletedRequest,
  sharedRequestCounts,
  requestLogEvent,
} from "./observability/request-counts.ts";
import { recordKeyReads } from "./auth/key-use.ts";
import { readSessionToken } from "./auth/session-token.ts";

/** The configuration of the process is missing or unusable; `message` names the variable and never its value. */
export class ConfigurationError extends Error {
  override readonly name = "ConfigurationError";
  readonly code = "configuration";
}

let kept: { url: string; serverSecret: string; gateway: ConvexGateway } | undefined;

/**
 * Returns the handlers' real dependencies. The environment is read on each request, so that one build runs against any
 * deployment. The Convex client is reused while its settings are unchanged. Throws `ConfigurationError`.
 */
export function processDeps(env: NodeJS.ProcessEnv = process.env): ServerDeps {
  const url = readVariable(env, "CONVEX_URL");
  const serverSecret = readVariable(env, "HOLDFAST_SERVER_SECRET");
  if (kept?.url !== url || kept.serverSecret !== serverSecret) {
    const client = createConvexGateway({ url, serverSecret });
    const shared = { isEmbedded: client.isEmbedded, sleep };
    const gateway = batchGateCalls(client, Date.now, { defer: setImmediate, shared });
    const pausable = backendPause().wrap(gateway);
    kept = { url, serverSecret, gateway: recordKeyReads(pausable, { nowMs: Date.now, log: logLine }) };
  }
  return {
    convex: kept.gateway,
    serverSecret,
    readSessionToken,
    nowMs: Date.now,
    sleep: (ms) => sleep(ms),
    random: Math.random,
    elapsedMs: () => performance.now(),
    newId: randomUUID,
    log: logLine,
    onResponse: env.HOLDFAST_LOG_REQUESTS === "1" ? countAndLog : count,
  };
}

function count(request: CompletedRequest): void {
  sharedRequestCounts().add(request);
}

function countAndLog(request: CompletedRequest): void {
  count(request);
  logLine(requestLogEvent(request));
}

function readVariable(env: NodeJS.ProcessEnv, name: string): string {
  const value = env[name]?.trim();
  if (!value) throw new ConfigurationError(`The environment variable ${name} is not set.`);
  return value;
}

/** Logs one JSON line to standard error. The supervisor adds the process's name. */
export const logLine: (event: LogEvent) => void = createLog(process.stderr);
