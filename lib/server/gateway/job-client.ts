import { type Call, RETRY_FOR_MS, type RequestOptions, responseBodyOrThrow } from "../../sdk/api.ts";
import type { MeteringOptions } from "../../sdk/metering/model-call.ts";
import { startJob } from "../../sdk/start-job.ts";
import { type HttpResponse, parseResponse, send } from "../../sdk/transport.ts";
import { must } from "../../shared/assert.ts";
import { errorResponse } from "../api/error-response.ts";
import { jobRoutes } from "../api/gate/job-routes.ts";
import type { Route } from "../api/route.ts";
import { callerBackend } from "../api/router.ts";
import { validate } from "../api/validate.ts";
import type { ServerDeps } from "../deps.ts";
import type { PlainRequest, PlainResponse } from "../http/messages.ts";
import { UnconfirmedPayer } from "./confirmation.ts";
import type { JobClient } from "../../sdk/run-job.ts";

const ROUTES = new Map(jobRoutes.map((route) => [route.operationId, route]));
/** A placeholder request. The job routes' handlers never read it. */
const NO_REQUEST: PlainRequest = { method: "POST", url: "", headers: { get: () => null }, body: null };

/**
 * Creates a job client for one account, with the SDK's job logic and retries and a service key's rights. It calls the
 * job routes' handlers directly, because building URLs, headers and request bodies would cost more than the calls
 * themselves.
 */
export function jobClient(
  deps: ServerDeps,
  accountId: string,
  onError: (error: unknown) => void,
): MeteringOptions["client"] {
  const backend = callerBackend(deps, { kind: "account", accountId });
  const handle = async (route: Route, jobId: string, fields: object): Promise<HttpResponse> => {
    const startedAtMs = deps.elapsedMs();
    let handled: PlainResponse;
    try {
      const body = validate(route.body!, fields);
      const context = {
        params: { jobId },
        query: {},
        body,
        headers: NO_REQUEST.headers,
        request: NO_REQUEST,
        deps,
        backend,
      };
      handled = (await route.handle(context)) as PlainResponse;
    } catch (error) {
      if (error instanceof UnconfirmedPayer) throw error;
      handled = errorResponse(error, deps, route);
    }
    const { status, text, headers } = handled;
    deps.onResponse({
      requestId: deps.newId(),
      operation: route.operationId,
      status,
      elapsedMs: deps.elapsedMs() - startedAtMs,
    });
    return parseResponse(status, text ?? "", (name) => headers[name] ?? null);
  };
  const call = async (operation: string, input: RequestOptions & { jobId?: string }): Promise<unknown> => {
    const {
      customer: _customer,
      timeoutMs: _timeoutMs,
      signal,
      retryForMs = RETRY_FOR_MS,
      jobId = "",
      ...fields
    } = input;
    const route = must(ROUTES.get(operation), `${operation} is not a job route`);
    // Every job request is safe to repeat, because the server can recognize it by its key, step number, current hold or
    // outcome.
    const rules = { retryForMs, isIdempotent: true, retryRateLimits: true, waitsForJobs: true, signal };
    const response = await send(() => handle(route, jobId, fields), rules);
    return responseBodyOrThrow(response, "The gate");
  };
  const defer = (work: Promise<unknown>): void => void work.catch(onError);
  const client: JobClient = { start: (options) => startJob(call as Call, options, defer, client), onError };
  return { start: client.start, defer };
}
