import type { TourStep } from "../../../lib/server/demo.ts";
import { parseJson } from "../../../lib/shared/json.ts";

interface Chunk {
  readonly error?: { readonly message: string };
  readonly choices?: readonly {
    readonly delta: { readonly content?: string };
    readonly finish_reason: string | null;
  }[];
}

export class TourStepError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** Sends a step of the tour. On failure, it throws a TourStepError with the server's message. */
export async function sendTourStep(step: TourStep): Promise<Response> {
  const response = await fetch("/ops/demo/step", { method: "POST", body: JSON.stringify(step) }).catch(() => {
    throw new TourStepError(0, "The demo did not respond. Check that it is running.");
  });
  if (response.ok) return response;
  const body = parseJson(await response.text()) as Chunk | undefined;
  throw new TourStepError(
    response.status,
    body?.error?.message ?? `The request failed with status ${response.status}. Reload the page.`,
  );
}

/** Reads a Chat Completions stream, and calls `onAnswer` with the text so far whenever more arrives. */
export async function readChatStream(
  response: Response,
  onAnswer: (text: string, isCut: boolean) => void,
): Promise<void> {
  let text = "";
  let unread = "";
  const write = (piece: string): void => {
    const events = (unread + piece).split("\n\n");
    unread = events.pop() ?? "";
    for (const event of events) {
      const chunk = parseJson(/^data: (.*)$/m.exec(event)?.[1] ?? "") as Chunk | undefined;
      if (chunk?.error) throw new Error(chunk.error.message);
      const choice = chunk?.choices?.[0];
      if (choice) onAnswer((text += choice.delta.content ?? ""), choice.finish_reason === "length");
    }
  };
  await response.body?.pipeThrough(new TextDecoderStream()).pipeTo(new WritableStream({ write }));
}
