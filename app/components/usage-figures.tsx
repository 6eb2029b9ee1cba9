import type { ReactNode } from "react";
import { formatUnits } from "./format.ts";
import { freeFigure, limitFigure } from "./limit-text.ts";
import { MeterMark } from "./meter-bar.tsx";
import { Figure, Figures } from "./panel.tsx";
import { type FeatureUsage, totalsOf } from "./usage-totals.ts";

/** Used, held and available units of a cycle, with grants. `heldNote` shows while something is held. */
export function UsageFigures({ usage, heldNote }: { usage: FeatureUsage; heldNote?: string }): ReactNode {
  const { freeUnits, prepaidUnits, prepaidUsedUnits } = usage;
  const { usedUnits, heldUnits, limit } = totalsOf(usage);
  const uncappedUnits = (limit?.limitUnits ?? Infinity) - usedUnits - heldUnits;
  const isCapped = limit !== null && usage.caps.length > 0 && freeUnits !== null && freeUnits < uncappedUnits;
  return (
    <Figures>
      <Figure
        name="Used"
        mark={<MeterMark look="used" />}
        note={prepaidUsedUnits > 0 ? `of which ${formatUnits(prepaidUsedUnits)} prepaid` : undefined}
      >
        {formatUnits(usedUnits)}
      </Figure>
      <Figure name="Held" mark={<MeterMark look="held" />} note={heldUnits > 0 ? heldNote : undefined}>
        {formatUnits(heldUnits)}
      </Figure>
      <Figure
        name="Available"
        mark={<MeterMark look="free" />}
        note={isCapped ? "limited by a cap" : undefined}
      >
        {freeFigure(usage.limit, freeUnits)}
      </Figure>
      <Figure name="Limit">{limitFigure(usage.limit)}</Figure>
      {usage.grants.length > 0 && <Figure name="Prepaid left">{formatUnits(prepaidUnits)}</Figure>}
    </Figures>
  );
}
