import { formatAmount } from "../../lib/shared/unit-text.ts";
import { formatUnits } from "../components/format.ts";
import { ofLimit, wholeOf } from "../components/limit-text.ts";
import { MeterBar, usedLook } from "../components/meter-bar.tsx";
import { isUsedUp, type UsageTotals } from "../components/usage-totals.ts";

/** Used and held tokens of the limit; a limit that is not known is drawn as that, and not as used up. */
export function UsageBar({
  usage,
  isExhausted = isUsedUp(usage),
  isSmall,
}: {
  usage: UsageTotals & { readonly feature: string };
  isExhausted?: boolean;
  isSmall?: boolean;
}) {
  const { usedUnits, heldUnits, limit, feature, overdrawnUnits = 0 } = usage;
  const whole = wholeOf(limit);
  return (
    <MeterBar
      isSmall={isSmall === true}
      label={`${formatAmount(usedUnits, feature)} used and ${formatUnits(heldUnits)} held ${ofLimit(limit)}`}
      whole={typeof whole === "number" ? whole + overdrawnUnits : whole}
      parts={[
        { name: "used", units: usedUnits, look: usedLook(isExhausted) },
        { name: "held", units: heldUnits, look: "held" },
      ]}
    />
  );
}
