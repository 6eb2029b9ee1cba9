import type { PriceMovePage } from "../../../../convex/model/subscriptions/changes/priceMoves.ts";
import { formatUnits } from "../../../components/ui/format.ts";

/** Sums up a price move, such as "8 will move. 1 is on a trial". */
export function describeMoves(
  subscribers: readonly Pick<PriceMovePage["subscribers"][number], "status" | "isOnTrial">[],
): string {
  const skipped = subscribers.filter(({ status }) => status === "skipped");
  const trials = skipped.filter(({ isOnTrial }) => isOnTrial).length;
  const undone = subscribers.filter(({ status }) => status === "current").length;
  const others = skipped.length - trials;
  return [
    `${formatUnits(subscribers.length - skipped.length - undone)} will move`,
    undone > 0 && `${formatUnits(undone)} will stay on the listed prices`,
    trials > 0 && `${formatUnits(trials)} ${trials === 1 ? "is" : "are"} on a trial`,
    others > 0 && `${formatUnits(others)} cannot move now`,
  ]
    .filter(Boolean)
    .join(". ");
}
