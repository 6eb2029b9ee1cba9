import type { Text } from "../../../lib/shared/warning.ts";
import { toSentence } from "../ui/format.ts";

/*
 * Every warning of the API reaches the user. The Convex client shows the warnings of each saved change as toasts,
 * except those that a `WarningList` was already showing from the change's dry run. A screen therefore needs no code to
 * show a warning, and cannot drop one.
 */

export interface ApiWarning extends Text {
  readonly code: string;
  readonly feature?: string;
}

/** The lists of warnings that are on the screen now. */
const onScreen = new Set<{ readonly warnings: readonly ApiWarning[] }>();

/** Records that these warnings are on the screen, until the returned function is called. */
export function markOnScreen(warnings: readonly ApiWarning[]): () => void {
  const list = { warnings };
  onScreen.add(list);
  return () => void onScreen.delete(list);
}

/** Sends a request, and passes each warning of its result to `show` unless the user saw it when sending the request. */
export async function showingWarnings<Result>(
  args: Readonly<Record<string, unknown>>,
  send: () => Promise<Result>,
  show: (text: string) => void,
): Promise<Result> {
  const seen = [...onScreen].flatMap(({ warnings }) => warnings);
  const result = await send();
  // A dry run saves nothing. If the screen does not list its warnings, the real request returns them again.
  if (args["dryRun"] === true || args["effects"] === "only") return result;
  const { warnings = [] } = (result ?? {}) as { readonly warnings?: readonly ApiWarning[] };
  // Messages are not compared, because a prorated amount in one changes by the second.
  for (const { code, feature, ...text } of warnings)
    if (!seen.some((each) => each.code === code && (each.feature ?? "") === (feature ?? "")))
      show(toSentence(text));
  return result;
}
