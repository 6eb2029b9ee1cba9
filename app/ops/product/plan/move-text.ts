import type { PriceMovePage } from "../../../../convex/model/subscriptions/changes/priceMoves.ts";
import { formatUnits } from "../../../components/ui/format.ts";

type Subscriber = Pick<PriceMovePage["subscribers"][number], "status" | "isOnTrial" | "isLeaving">;

function outcomeOf({ status, isOnTrial, isLeaving }: Subscriber) {
  if (status === "skipped") return isOnTrial ? "trials" : "others";
  if (isLeaving) return "leaving";
  return status === "current" ? "undone" : "moving";
}

const countAre = ({ length }: Subscriber[]): string =>
  `${formatUnits(length)} ${length === 1 ? "is" : "are"}`;

/** Sums up a price move, such as "8 will move. 1 is on a trial". */
export function describeMoves(subscribers: readonly Subscriber[]): string {
  const { moving = [], undone, leaving, trials, others } = Object.groupBy(subscribers, outcomeOf);
  return [
    `${formatUnits(moving.length)} will move`,
    undone && `${formatUnits(undone.length)} will stay on the listed prices`,
    leaving && `${countAre(leaving)} leaving the plan`,
    trials && `${countAre(trials)} on a trial`,
    others && `${formatUnits(others.length)} cannot move now`,
  ]
    .filter(Boolean)
    .join(". ");
}
