import { createInterface } from "node:readline/promises";
import { needsConfirmation } from "../../lib/pricing/slips.ts";
import type { PushResult } from "../../lib/server/api/price-list-routes.ts";
import { reportOf } from "./report.ts";

export type Effective = "now" | "next_cycle";

const QUESTION =
  'This changes open cycles. Type "now" to apply it now, or "next" to apply it from each customer\'s next cycle. Anything else cancels: ';

/** When to apply a push, given its dry run. It asks only if the push changes open cycles. Null means that it was canceled. */
export async function confirmEffective(
  preview: PushResult,
  url: string,
  ask: (question: string) => Promise<string>,
): Promise<Effective | null> {
  const isAsked =
    preview.warnings.some(needsConfirmation) ||
    preview.changes.some((change) => change.correction ?? Number(change.preview?.maxAdditionalFee ?? 0) > 0);
  if (!isAsked) return "now";
  const answer = (await ask(`${reportOf(preview, url)}\n\n${QUESTION}`)).trim().toLowerCase();
  return answer === "now" ? "now" : answer === "next" ? "next_cycle" : null;
}

/** The end of the input counts as an empty answer. */
export async function askInTerminal(question: string): Promise<string> {
  const terminal = createInterface({ input: process.stdin, output: process.stdout });
  const closed = new Promise<string>((resolve) => terminal.once("close", () => resolve("")));
  try {
    return await Promise.race([closed, terminal.question(question)]);
  } finally {
    terminal.close();
  }
}
