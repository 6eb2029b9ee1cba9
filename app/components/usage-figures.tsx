import type { ReactNode } from "react";
import { unitNameForCount, unitName } from "../../lib/shared/unit-text.ts";
import { formatUnits } from "./format.ts";
import { formatLimitValue } from "./limit-text.ts";
import { MeterSwatch, usedSegmentStyle } from "./meter-bar.tsx";
import { Figure, Figures } from "./panel.tsx";
import { type FeatureUsage, isUsedUp, prepaidTotalOf, usageTotalsWithGrants } from "./usage-totals.ts";

/** Shows a cycle's used and held units next to its limit and grants. `heldNote` appears only while units are held. */
export function UsageFigures(props: {
  usage: FeatureUsage;
  featureName?: string;
  heldNote?: string;
  isExhausted?: boolean;
  isPaused?: boolean;
}): ReactNode {
  const { usage, featureName, heldNote, isPaused = false } = props;
  const { prepaidUsedUnits } = usage;
  const { usedUnits, heldUnits } = usageTotalsWithGrants(usage);
  const prepaidUnits = prepaidTotalOf(usage);
  const withUnit = (figure: string): ReactNode => (
    <>
      <span>{figure}</span>{" "}
      {featureName !== undefined && /\d/.test(figure) && (
        <span className="text-sm font-normal text-muted">
          {unitNameForCount(Number(figure), unitName(featureName))}
        </span>
      )}
    </>
  );
  return (
    <Figures>
      <Figure
        name="Used"
        mark={
          <MeterSwatch look={usedSegmentStyle(props.isExhausted ?? isUsedUp(usageTotalsWithGrants(usage)))} />
        }
        note={prepaidUsedUnits > 0 ? `of which ${formatUnits(prepaidUsedUnits)} prepaid` : undefined}
      >
        {withUnit(formatUnits(usedUnits))}
      </Figure>
      <Figure name="Held" mark={<MeterSwatch look="held" />} note={heldUnits > 0 ? heldNote : undefined}>
        {withUnit(formatUnits(heldUnits))}
      </Figure>
      <Figure
        name="Limit"
        note={
          isPaused ? "the customer is paused" : usage.caps.length > 0 ? "usage caps also apply" : undefined
        }
      >
        {withUnit(formatLimitValue(usage.limit))}
      </Figure>
      {usage.overdraftUnits !== undefined && (
        <Figure name="Overdraft" note="beyond the limit and credits, not billed">
          {withUnit(formatUnits(usage.overdraftUnits))}
        </Figure>
      )}
      {prepaidUnits > 0 && (
        <Figure name="Prepaid left" note={`of ${formatUnits(prepaidUnits)}, in addition to the limit`}>
          {withUnit(formatUnits(usage.prepaidUnits))}
        </Figure>
      )}
      {usage.setAsideUnits !== undefined && (
        <Figure name="Set aside" note="for earlier jobs, so not available">
          {withUnit(formatUnits(usage.setAsideUnits))}
        </Figure>
      )}
    </Figures>
  );
}
