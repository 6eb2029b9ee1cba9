// Runs an in-process engine on a temporary database.
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createEngine, type EngineOptions, type Engine } from "../../../lib/local-convex/engine.ts";
import type { ExecutorCounts } from "../../../lib/local-convex/executor.ts";
import type { JsonObject } from "../../../lib/local-convex/values/json.ts";
import { withFolderCleanup } from "../interrupts.ts";
import { holdfastFunctions } from "../../../lib/testing/functions.ts";
import { hashApiKey } from "../../../lib/server/auth/api-keys.ts";

export type Call = <T>(path: string, args: JsonObject) => Promise<T>;

export interface LocalEngine {
  readonly engine: Engine;
  readonly query: Call;
  readonly mutation: Call;
  readonly action: Call;
  /** The arguments that authenticate an operator's call to this engine: the server secret and the operator key's hash. */
  readonly operator: { readonly serverSecret: string; readonly keyHash: string };
  readonly serverSecret: string;
  /** Transactions, conflicts and flushes so far. */
  counts(): Readonly<ExecutorCounts>;
  close(): Promise<void>;
}

/** Nothing outside this process can reach the engine, so its secrets need not be secret. */
const SERVER_SECRET = "local-engine-server-secret";
/** `convex/auth.config.ts` requires an issuer. No user signs in here, so nothing has to listen at this URL. */
const KINDE_ISSUER_URL = "http://127.0.0.1:3220";
const OPERATOR_KEY_HASH = hashApiKey("local-engine-operator-key");

/** The environment and operator credentials of a temporary engine. */
export const engineEnvironment = {
  env: {
    HOLDFAST_SERVER_SECRETS: SERVER_SECRET,
    HOLDFAST_OPERATOR_KEY_HASH: OPERATOR_KEY_HASH,
    HOLDFAST_SHORT_URL: "http://127.0.0.1:3000",
    KINDE_ISSUER_URL,
  },
  operator: { serverSecret: SERVER_SECRET, keyHash: OPERATOR_KEY_HASH },
};

/** Opens an engine on `dataFile`. */
export async function openEngine(
  dataFile: string,
  more: Pick<EngineOptions, "clock" | "concurrency" | "inject" | "env" | "host" | "seed"> = {},
): Promise<LocalEngine> {
  const engine = await createEngine({
    dataFile,
    ...(await holdfastFunctions()),
    env: engineEnvironment.env,
    ...more,
  });
  return {
    engine,
    query: async (path, args) => JSON.parse((await engine.query(path, args)).valueText),
    mutation: async (path, args) => JSON.parse((await engine.mutation(path, args)).valueText),
    action: async (path, args) => JSON.parse((await engine.action(path, args)).valueText),
    operator: engineEnvironment.operator,
    serverSecret: SERVER_SECRET,
    counts: () => ({ ...engine.counts }),
    close: () => engine.close(),
  };
}

/** Runs `work` with a temporary folder that is removed afterwards, even after Ctrl-C. */
export async function withTempFolder<T>(work: (folder: string) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-"));
  return await withFolderCleanup(folder, () => work(folder));
}
