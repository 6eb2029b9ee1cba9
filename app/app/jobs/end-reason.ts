import type { JobView } from "../../../lib/rules/gate/job-view.ts";
import type { FormatFigure } from "../../components/billing/use-features.ts";

/** Explains why a job ended early. Returns null for a job that is running, has completed or was cancelled on request. */
export function endReason(
  { status, step, runner, overCapUnits, replacedByAttempt }: JobView,
  figure: FormatFigure,
): string | null {
  switch (status) {
    case "capped": {
      const stepName = runner === null ? `Step ${step}` : `Step ${step} of ${runner.steps}`;
      return `${stepName} exceeded the remaining hold by ${figure(overCapUnits)}.`;
    }
    case "expired":
      return "The lease expired and the hold was released.";
    case "failed":
      return "The worker reported a failure.";
    case "cancelled":
      return replacedByAttempt === undefined ? null : `Attempt ${replacedByAttempt} replaced it.`;
    default:
      return null;
  }
}
