import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { streamText, wrapLanguageModel } from "ai";
import { holdfastMiddleware, refusalResponse } from "../../sdk/ai/index.ts";
import type { Holdfast } from "../../sdk/index.ts";
import { MINUTE_MS, SECOND_MS } from "../../shared/durations.ts";
import type { ServerDeps } from "../deps.ts";
import { ServerStopping } from "../drain.ts";
import type { ModelJobEvent, ModelJobRequest } from "./protocol.ts";
import type { ModelSettings } from "./settings.ts";

/** The time limit of a job. Without it, heartbeats would keep the hold of a hung model server for weeks. */
const JOB_TIMEOUT_MS = 10 * MINUTE_MS;
/**
 * How often an empty line is sent to keep the stream open. The web server and most proxies close a connection that is
 * idle for a minute.
 */
const KEEP_ALIVE_MS = 15 * SECOND_MS;
const CHARGE_EVERY_MS = 500;
const HEADERS = {
  "content-type": "application/x-ndjson",
  "cache-control": "no-store, no-transform",
  "x-accel-buffering": "no",
};

interface StreamContext {
  readonly settings: ModelSettings;
  readonly client: Holdfast;
  readonly timeoutMs?: number;
  readonly signal: AbortSignal;
  readonly waitUntil: (promise: Promise<unknown>) => void;
  readonly log: ServerDeps["log"];
}

/** Responds with the refusal, or with a stream of events as soon as the hold is placed. */
export async function streamModelJob(job: ModelJobRequest, context: StreamContext): Promise<Response> {
  const { settings, client, waitUntil } = context;
  const readerLeft = new AbortController();
  const provider = createOpenAICompatible({
    name: "model",
    baseURL: settings.url,
    apiKey: settings.apiKey,
    includeUsage: true,
    // llama.cpp closes a connection after a stream without notice, which would fail the next prompt. A proxy that
    // compresses a stream may delay it.
    headers: { connection: "close", "accept-encoding": "identity" },
    // As in the gateway, only the operator chooses where a prompt is sent.
    fetch: (input, init) => fetch(input, { ...init, redirect: "error" }),
  });
  let hold: ModelJobEvent | undefined;
  const { promise: held, resolve: onHeld } = Promise.withResolvers<null>();
  const middleware = holdfastMiddleware({
    client,
    waitUntil,
    kind: "prompt",
    // The screen shows what the gate decides for concurrent prompts, and has no state for a prompt that waits.
    maxWaitMs: 0,
    // Stop the model when the signal aborts, which happens when the user clicks Cancel or the server shuts down.
    onDisconnect: "cancel",
    chargeEveryMs: CHARGE_EVERY_MS,
    onHold({ jobId, maxOutputTokens }) {
      hold = { type: "hold", jobId, maxOutputTokens };
      onHeld(null);
    },
  });
  const result = streamText({
    ...job,
    model: wrapLanguageModel({ model: provider(settings.model), middleware }),
    // Retries are off, so that one prompt appears as one job on the screen.
    maxRetries: 0,
    timeout: context.timeoutMs ?? JOB_TIMEOUT_MS,
    abortSignal: AbortSignal.any([context.signal, readerLeft.signal]),
    // Errors are handled below. The default handler would log the prompt.
    onError: () => undefined,
  });
  // Respond as soon as the hold is placed or refused. A model that is still loading can take minutes to send its first
  // token.
  const refusal = await Promise.race([held, refusalResponse(result)]);
  if (refusal) return refusal;

  return ndjsonResponse(readerLeft, async (send) => {
    if (hold) send(hold);
    try {
      for await (const part of result.stream) {
        if (part.type === "text-delta") send({ type: "text", text: part.text });
        if (part.type === "finish") send({ type: "end", isCapped: part.finishReason === "length" });
        if (part.type === "abort") {
          const reason: unknown = context.signal.reason;
          const message =
            reason instanceof ServerStopping ? reason.message : "The model did not finish in time.";
          send({ type: "error", message });
        }
        if (part.type === "error") throw part.error;
      }
    } catch (error) {
      context.log({ event: "model_failed", message: describe(error, settings) });
      send({ type: "error", message: "The model request failed. The server log has the cause." });
    }
  });
}

function ndjsonResponse(
  readerLeft: AbortController,
  produce: (send: (event: ModelJobEvent) => void) => Promise<void>,
): Response {
  const encoder = new TextEncoder();
  const body = new ReadableStream<Uint8Array>({
    async start(controller) {
      const write = (line: string): void => {
        if (!readerLeft.signal.aborted) controller.enqueue(encoder.encode(`${line}\n`));
      };
      const keepAlive = setInterval(write, KEEP_ALIVE_MS, "");
      await produce((event) => write(JSON.stringify(event))).finally(() => clearInterval(keepAlive));
      if (!readerLeft.signal.aborted) controller.close();
    },
    cancel: () => readerLeft.abort(),
  });
  return new Response(body, { headers: HEADERS });
}

/** Returns an error's message without the API key, which some providers quote in their authentication errors. */
function describe(error: unknown, { apiKey }: ModelSettings): string {
  const message = error instanceof Error ? error.message : JSON.stringify(error ?? null);
  return apiKey ? message.replaceAll(apiKey, "[key]") : message;
}
