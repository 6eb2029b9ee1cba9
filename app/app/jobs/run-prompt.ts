import type { ModelJobEvent, ModelJobRequest } from "../../../lib/server/model-jobs/protocol.ts";
import { formatAmount } from "../../../lib/shared/unit-text.ts";
import type { DescribeRefusal } from "../../components/jobs/customer-refusal-text.ts";

export interface PromptState {
  readonly status: "running" | "completed" | "capped" | "cancelled" | "refused" | "failed";
  readonly jobId: string | null;
  readonly text: string;
  /** Why the model's response is missing or incomplete. */
  readonly note?: string;
}

type Update = (changes: Partial<PromptState>) => void;

/** Sends a prompt, and calls `update` on every change until the response ends. Never rejects. */
export async function runPrompt(
  request: ModelJobRequest,
  describeRefusal: DescribeRefusal,
  signal: AbortSignal,
  update: Update,
): Promise<void> {
  try {
    const response = await fetch("/api/model-jobs", {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(request),
      signal,
    });
    if (response.ok && response.body) await follow(request, response.body, update);
    else update(await failureOf(response, describeRefusal));
  } catch {
    update(
      signal.aborted
        ? { status: "cancelled" }
        : { status: "failed", note: "The connection to the server was lost." },
    );
  }
}

async function failureOf(
  response: Response,
  describeRefusal: DescribeRefusal,
): Promise<Partial<PromptState>> {
  const problem = (await response.json()) as Parameters<DescribeRefusal>[0] & { detail: string };
  if (response.status !== 402 && problem.code !== "rate_limited" && problem.code !== "too_many_running_jobs")
    return { status: "failed", note: problem.detail };
  const { title, detail, next } = describeRefusal(problem);
  return { status: "refused", note: `${title}. ${detail} ${next}` };
}

async function follow(
  request: ModelJobRequest,
  body: NonNullable<Response["body"]>,
  update: Update,
): Promise<void> {
  let text = "";
  let cap = request.maxOutputTokens;
  for await (const event of readEvents(body)) {
    switch (event.type) {
      case "hold":
        cap = event.maxOutputTokens;
        update({ jobId: event.jobId });
        break;
      case "text":
        text += event.text;
        update({ text });
        break;
      case "error":
        return update({ status: "failed", note: event.message });
      case "end": {
        const cause = cap < request.maxOutputTokens ? "Your remaining quota" : "The maximum you set";
        const note = `${cause} limited this response to ${formatAmount(cap, "tokens")}.`;
        return update(event.isCapped ? { status: "capped", note } : { status: "completed" });
      }
    }
  }
  throw new Error("The stream closed before its last event");
}

async function* readEvents(body: NonNullable<Response["body"]>): AsyncGenerator<ModelJobEvent> {
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let partial = "";
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const lines = (partial + chunk.value).split("\n");
    partial = lines.pop() ?? "";
    for (const line of lines) if (line !== "") yield JSON.parse(line) as ModelJobEvent;
  }
}
