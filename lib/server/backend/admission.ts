import { LIMIT_WAIT_MS_MAX, runAdmission, type RefreshResult } from "../../rules/gate/admission-loop.ts";
import type { LimitUnknown } from "../../rules/gate/types.ts";
import type { CallerBackend } from "../api/route.ts";
import { BackendError } from "./convex.ts";
import { convexApi } from "./convex-functions.ts";
import type { ServerDeps } from "../deps.ts";

/** How often a query checks whether another caller's refresh has ended. Each check costs two function calls. */
const PENDING_POLL_MS = 100;

/**
 * Runs a job admission or a hold extension until the gate accepts or refuses it. If the gate needs a fresh limit first,
 * this refreshes the limit and tries again. Otherwise it takes one call.
 */
export async function admitWithRefresh<Result extends { readonly kind: string }>(
  attempt: () => Promise<Result>,
  backend: Pick<CallerBackend, "action">,
  deps: ServerDeps,
): Promise<Exclude<Result, RefreshResult> | { readonly kind: "refused"; readonly refusal: LimitUnknown }> {
  return await runAdmission<Exclude<Result, RefreshResult>>({
    attempt: attempt as () => Promise<Exclude<Result, RefreshResult> | RefreshResult>,
    refresh: (refreshLease) =>
      logFailure(() => backend.action(convexApi.limits.refresh, { refreshLease }), deps),
    sleep: deps.sleep,
    nowMs: deps.nowMs,
  });
}

/**
 * Runs a query whose result may depend on the limit. If the cached limit is outdated, it waits a bounded time for a
 * refresh, its own or another caller's, and repeats the query once. A query cannot take the refresh lease itself.
 */
export async function queryWithLimit<Result>(
  query: () => Promise<Result>,
  needsRefresh: (result: Result) => boolean,
  refresh: (result: Result) => Promise<{ readonly isPending?: true }>,
  deps: ServerDeps,
): Promise<Result> {
  const result = await query();
  if (!needsRefresh(result)) return result;
  const reading = logFailure(async () => {
    for (let waitedMs = 0; waitedMs < LIMIT_WAIT_MS_MAX; waitedMs += PENDING_POLL_MS) {
      if (!(await refresh(result)).isPending) return;
      await deps.sleep(PENDING_POLL_MS);
    }
  }, deps);
  await Promise.race([reading, deps.sleep(LIMIT_WAIT_MS_MAX)]);
  return await query();
}

/**
 * Logs a failed refresh, after which the gate decides again with the cached limit. The failure must be logged here,
 * because the admission may already have returned.
 */
async function logFailure(refresh: () => Promise<unknown>, deps: ServerDeps): Promise<void> {
  try {
    await refresh();
  } catch (error) {
    const fault = error instanceof BackendError ? error.fault : "unexpected";
    const message = error instanceof Error ? error.message : String(error);
    deps.log({ event: "limit_refresh_failed", fault, message });
    if (!(error instanceof BackendError)) throw error;
  }
}
