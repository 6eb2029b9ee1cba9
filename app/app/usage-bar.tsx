import { formatAmount } from "../../lib/shared/unit-text.ts";
import { formatUnits } from "../components/format.ts";
import { ofLimit, wholeOf } from "../components/limit-text.ts";
import { MeterBar } from "../components/meter-bar.tsx";
import type { UsageTotals } from "../components/usage-totals.ts";

/** Used and held tokens of the limit; a limit that is not known is drawn as that, and not as used up. */
export function UsageBar({
  usage: { usedUnits, heldUnits, limit, feature, overdrawnUnits = 0 },
  isSmall,
}: {
  usage: UsageTotals & { readonly feature: string };
  isSmall?: boolean;
}) {
  const whole = wholeOf(limit);
  return (
    <MeterBar
      isSmall={isSmall === true}
      label={`${formatAmount(usedUnits, feature)} used and ${formatUnits(heldUnits)} held ${ofLimit(limit)}`}
      whole={typeof whole === "number" ? whole + overdrawnUnits : whole}
      parts={[
        { name: "used", units: usedUnits, look: "used" },
        { name: "held", units: heldUnits, look: "held" },
      ]}
    />
  );
}
