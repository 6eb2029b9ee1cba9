import { usedPercent, NEAR_LIMIT_SHARE } from "./limit-warning.ts";
import { formatCount, formatUnits } from "../ui/format.ts";

export interface ClickTotals {
  readonly cycle: { readonly endMs: number };
  readonly usedUnits: number;
  readonly limit: { readonly limitUnits: number | null } | null;
}

export const CLICK_LIMIT_HINT =
  "Any visitor can use up a click limit, which pauses all of that customer's short links.";

export const isAtClickLimit = (usage: ClickTotals | undefined): boolean =>
  usage !== undefined && usage.usedUnits >= (usage.limit?.limitUnits ?? Infinity);

/** Describes a cycle's clicks against the click limit. Null if there is no limit. */
export function clickLimitStatus(
  usage: ClickTotals,
  formatTime: (instantMs: number) => string,
): { tone: "info" | "warn" | "bad"; title: string; text: string } | null {
  const { usedUnits, cycle } = usage;
  const limitUnits = usage.limit?.limitUnits ?? null;
  if (limitUnits === null) return null;
  const used = `${formatUnits(usedUnits)} of ${formatCount(limitUnits, "click")} used`;
  const reset = formatTime(cycle.endMs);
  if (isAtClickLimit(usage)) {
    const when = limitUnits === 0 ? "when" : `on ${reset}, or as soon as`;
    return {
      tone: "bad",
      title: "Short links are paused",
      text: `${used}. The short links resume ${when} the click limit is raised.`,
    };
  }
  const text = `All short links pause at the limit, which resets on ${reset}.`;
  if (usedUnits < limitUnits * NEAR_LIMIT_SHARE) return { tone: "info", title: used, text };
  return {
    tone: "warn",
    title: `${usedPercent(usedUnits, limitUnits)} of the click limit is used`,
    text: `${used}. ${text}`,
  };
}
