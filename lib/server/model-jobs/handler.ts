import { z } from "zod";
import { Holdfast } from "../../sdk/index.ts";
import { ApiProblem } from "../api/answers.ts";
import { readJsonBody } from "../api/body.ts";
import { explainToSession } from "../api/caller.ts";
import { errorResponse, handleApi } from "../api/router.ts";
import { validate } from "../api/validate.ts";
import { isOwnAct } from "../auth/session-token.ts";
import { convexApi } from "../backend/convex-functions.ts";
import type { Caller, ConvexGateway } from "../backend/convex.ts";
import type { ServerDeps } from "../deps.ts";
import { type Answer, type PlainRequest, toResponse } from "../http/messages.ts";
import { OUTPUT_TOKENS_MAX, PROMPT_LENGTH_MAX } from "./protocol.ts";
import type { ModelSettings } from "./settings.ts";
import { streamModelJob } from "./stream.ts";

const body = z.strictObject({
  prompt: z.string().trim().min(1).max(PROMPT_LENGTH_MAX),
  maxOutputTokens: z.number().int().min(1).max(OUTPUT_TOKENS_MAX),
});

export interface ModelJobContext {
  readonly settings: ModelSettings | null;
  /** Aborts when the browser disconnects. */
  readonly signal: AbortSignal;
  readonly waitUntil: (promise: Promise<unknown>) => void;
}

/** Runs a signed-in customer's prompt on the configured model and streams the result. */
export async function handleModelJob(
  request: PlainRequest,
  deps: ServerDeps,
  { settings, ...context }: ModelJobContext,
): Promise<Answer> {
  try {
    if (settings === null) throw new ApiProblem("not_found", "No model is configured.");
    const client = serviceClient(deps, await signedInAccountId(request, deps));
    const job = validate(body, await readJsonBody(request, false));
    return await streamModelJob(job, { ...context, settings, client, log: deps.log });
  } catch (error) {
    return errorResponse(explainToSession(error), deps, {
      method: "POST",
      body,
      repeatAdvice: "Retry shortly.",
    });
  }
}

async function signedInAccountId(request: PlainRequest, deps: ServerDeps): Promise<string> {
  if (!isOwnAct(request)) throw new ApiProblem("forbidden", "Prompts can only be sent from this site.");
  const accessToken = deps.readSessionToken(request);
  if (accessToken === null) throw new ApiProblem("unauthorized", "Sign in to run a prompt.");
  const account = await deps.convex.query(convexApi.signIn.me, {}, { kind: "session", accessToken });
  if (account === null || account.deletedAtMs !== null)
    throw new ApiProblem("forbidden", "This user has no active account.");
  return account.id;
}

/**
 * An SDK client that calls the API in this process, as the service acting for one account. The customer cannot charge
 * or settle its jobs, and a session that expires during the stream does not prevent the settlement.
 */
function serviceClient(deps: ServerDeps, accountId: string): Holdfast {
  const caller: Caller = { kind: "account", accountId };
  const convex: ConvexGateway = {
    query: (ref, args) => deps.convex.query(ref, args, caller),
    mutation: (ref, args) => deps.convex.mutation(ref, args, caller),
    action: (ref, args) => deps.convex.action(ref, args, caller),
  };
  return new Holdfast({
    // Placeholders: no connection is made, and the gateway above replaces the caller.
    baseUrl: "http://localhost",
    apiKey: "hf_in_process",
    fetch: async (url, init) => toResponse(await handleApi(new Request(url, init), { ...deps, convex })),
    onError: (error) => deps.log({ event: "model_job_billing_failed", message: String(error) }),
  });
}
