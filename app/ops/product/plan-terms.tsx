import type { ReactNode } from "react";
import type { LocalPlan } from "../../../convex/model/catalog/plans.ts";
import type { Feature } from "../../../lib/billing/features.ts";
import { formatMoney } from "../../../lib/billing/money.ts";
import { quotedPrice } from "../../../lib/business/price-per.ts";
import { describeCap } from "../../../lib/gate/refusal-text.ts";
import type { Cap } from "../../../lib/gate/types.ts";
import { countOf, formatUnits } from "../../components/format.ts";
import { limitFigure } from "../../components/limit-text.ts";
import type { Column } from "../../components/table.tsx";
import { unitName } from "../../components/usage-figures.tsx";

/** Such as "300 per day per member". */
export function capText({ key, units, per, by, overrides = [] }: Cap): string {
  const size = describeCap({ key, units, per, counts: "all", usedUnits: 0, heldUnits: 0 });
  const exceptions = overrides.length > 0 ? `, ${countOf(overrides.length, "exception")}` : "";
  return by === undefined ? size : `${size} per ${by}${exceptions}`;
}

function lines(texts: readonly string[]): ReactNode {
  if (texts.length === 0) return <span className="text-muted">None</span>;
  return texts.map((text) => (
    <span key={text} className="block">
      {text}
    </span>
  ));
}

/** What a plan allows and charges, one line per feature. */
export function termColumns(features: readonly Feature[]): Column<LocalPlan>[] {
  const unit = (feature: string): string =>
    unitName(features.find(({ key }) => key === feature)?.name ?? feature);
  const priceText = (feature: string, unitPrice: string, currency: string): string => {
    const { price, per } = quotedPrice(unitPrice);
    const money = formatMoney(price, currency);
    return per === "unit" ? `${money} each for ${unit(feature)}` : `${money} per ${per} ${unit(feature)}`;
  };
  return [
    {
      name: "Limits per cycle",
      cell: ({ limits }) =>
        lines(
          Object.entries(limits).map(
            ([feature, limitUnits]) => `${limitFigure({ limitUnits })} ${unit(feature)}`,
          ),
        ),
    },
    {
      name: "Included",
      cell: ({ included = {} }) =>
        lines(Object.entries(included).map(([feature, units]) => `${formatUnits(units)} ${unit(feature)}`)),
    },
    {
      name: "Prices",
      isWide: true,
      cell: ({ prices = {}, currency }) =>
        lines(
          currency === undefined
            ? []
            : Object.entries(prices).map(([feature, price]) => priceText(feature, price, currency)),
        ),
    },
    {
      name: "Caps",
      isWide: true,
      cell: ({ caps = [], jobsPerMinute }) =>
        lines([
          ...caps.map((cap) => `${cap.key}: ${capText(cap)} (${unit(cap.feature)})`),
          ...(jobsPerMinute === undefined ? [] : [`${countOf(jobsPerMinute, "job")} per minute`]),
        ]),
    },
  ];
}
