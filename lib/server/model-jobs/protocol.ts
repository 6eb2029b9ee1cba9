/** Shared by the Jobs screen and `POST /api/model-jobs`. */

export const PROMPT_LENGTH_MAX = 8_000;
export const OUTPUT_TOKENS_MAX = 16_000;

export interface ModelJobRequest {
  readonly prompt: string;
  readonly maxOutputTokens: number;
}

/** One line of the NDJSON response. Empty lines keep an idle connection open. */
export type ModelJobEvent =
  | { readonly type: "hold"; readonly jobId: string | null; readonly maxOutputTokens: number }
  | { readonly type: "text"; readonly text: string }
  | { readonly type: "end"; readonly isCapped: boolean }
  | { readonly type: "error"; readonly message: string };
