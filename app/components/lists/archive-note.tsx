import type { ReactNode } from "react";
import { dayName } from "../../../lib/shared/instant.ts";

/** Notes that a list's older rows are archived. */
export function ArchiveNote({ what, beforeMs }: { what: string; beforeMs: number | undefined }): ReactNode {
  if (beforeMs === undefined) return null;
  return (
    <p className="text-sm text-muted">
      {what} from before {dayName(beforeMs)} (UTC) are archived. Statements and totals include them, but lists
      and exports may not.
    </p>
  );
}
