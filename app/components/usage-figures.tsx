import type { ReactNode } from "react";
import { unitAfter, unitName } from "../../lib/shared/unit-text.ts";
import { formatUnits } from "./format.ts";
import { freeFigure, limitFigure } from "./limit-text.ts";
import { MeterMark, usedLook } from "./meter-bar.tsx";
import { Figure, Figures } from "./panel.tsx";
import { type FeatureUsage, isUsedUp, totalsOf } from "./usage-totals.ts";

/** Used, held and available units of a cycle, with grants. `heldNote` shows while something is held. */
export function UsageFigures(props: {
  usage: FeatureUsage;
  featureName?: string;
  heldNote?: string;
  isExhausted?: boolean;
  isPaused?: boolean;
}): ReactNode {
  const { usage, featureName, heldNote, isPaused = false } = props;
  const { freeUnits, prepaidUnits, prepaidUsedUnits } = usage;
  const { usedUnits, heldUnits, limit, overdrawnUnits = 0 } = totalsOf(usage);
  const uncappedUnits = (limit?.limitUnits ?? Infinity) + overdrawnUnits - usedUnits - heldUnits;
  const isCapped = limit !== null && usage.caps.length > 0 && freeUnits !== null && freeUnits < uncappedUnits;
  const withUnit = (figure: string): ReactNode => (
    <>
      <span>{figure}</span>{" "}
      {featureName !== undefined && /\d/.test(figure) && (
        <span className="text-sm font-normal text-muted">
          {unitAfter(Number(figure), unitName(featureName))}
        </span>
      )}
    </>
  );
  return (
    <Figures>
      <Figure
        name="Used"
        mark={<MeterMark look={usedLook(props.isExhausted ?? isUsedUp(totalsOf(usage)))} />}
        note={prepaidUsedUnits > 0 ? `of which ${formatUnits(prepaidUsedUnits)} prepaid` : undefined}
      >
        {withUnit(formatUnits(usedUnits))}
      </Figure>
      <Figure name="Held" mark={<MeterMark look="held" />} note={heldUnits > 0 ? heldNote : undefined}>
        {withUnit(formatUnits(heldUnits))}
      </Figure>
      <Figure
        name="Available"
        mark={<MeterMark look="free" />}
        note={isPaused ? "while the customer is paused" : isCapped ? "limited by a cap" : undefined}
      >
        {withUnit(freeFigure(usage.limit, isPaused ? 0 : freeUnits))}
      </Figure>
      <Figure name="Limit">{withUnit(limitFigure(usage.limit))}</Figure>
      {usage.grants.length > 0 && <Figure name="Prepaid left">{withUnit(formatUnits(prepaidUnits))}</Figure>}
    </Figures>
  );
}
