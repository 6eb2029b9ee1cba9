import type { StatsClass } from "../../../lib/rules/links/classify.ts";
import type { Tone } from "../ui/badge.tsx";
import type { Series } from "../ui/chart.tsx";

interface Look {
  readonly name: string;
  readonly tone: Tone;
  readonly color: Series["color"];
}

/** The label and colours of each click class, in the chart's stacking order from the bottom. */
export const CLICK_CLASSES: Readonly<Record<StatsClass, Look>> = {
  billable: { name: "Billable", tone: "good", color: 1 },
  refunded: { name: "Refunded", tone: "accent", color: 8 },
  bot: { name: "Bot", tone: "neutral", color: 4 },
  prefetch: { name: "Prefetch", tone: "neutral", color: 3 },
  head: { name: "Headers only", tone: "neutral", color: 6 },
  over_cap: { name: "Over the click cap or limit", tone: "warn", color: 2 },
  inactive: { name: "Short link inactive", tone: "neutral", color: 5 },
  throttled: { name: "Over the visitor limit", tone: "warn", color: 7 },
};
