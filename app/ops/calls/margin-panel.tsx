"use client";

import { useQuery } from "convex/react";
import type { ReactNode } from "react";
import { api } from "../../../convex/_generated/api";
import {
  COST_CURRENCY,
  type MarginExclusionReason,
  type Margin,
} from "../../../lib/rules/dashboard/margin.ts";
import { cycleMonth } from "../../components/billing/cycle-text.ts";
import { ButtonLink } from "../../components/ui/button.tsx";
import { formatCount, formatUnits } from "../../components/ui/format.ts";
import { Figure, Figures, Panel } from "../../components/ui/panel.tsx";
import { usePeriodQuery } from "../../components/queries/use-period-query.ts";
import { Charges } from "../accounts/customer-cells.tsx";

/** Panels for model cost and margin. They render nothing if there are no model calls. */

const REASONS: Readonly<Record<MarginExclusionReason, string>> = {
  counting: "calls that are still being counted",
  unknownCost: "calls of unknown cost",
  otherCurrency: "revenue that is not in USD",
  unpriced: "usage without a price",
};

const PERCENT = new Intl.NumberFormat("en-US", { style: "percent", maximumFractionDigits: 1 });

export function BusinessMargin(): ReactNode {
  const figures = useQuery(api.calls.costs.ofAll, {});
  if (!figures?.calls) return null;
  const groups = figures.excluded.map(
    ({ reason, count }) => `${formatCount(count, "customer")} with ${REASONS[reason]}`,
  );
  const note = groups.length > 0 && `The margin leaves out ${new Intl.ListFormat("en-US").format(groups)}.`;
  return <MarginPanel figures={figures} period="current billing cycles" href="/ops/calls" note={note} />;
}

export function CustomerMargin({ accountId }: { accountId: string }): ReactNode {
  const figures = usePeriodQuery(api.calls.costs.ofCustomer, { accountId }, ({ cycleEndMs }) => cycleEndMs);
  return <MarginOfCustomer {...{ accountId, figures }} period="this cycle" />;
}

export function EarlierCycleMargin({ accountId, cycle }: { accountId: string; cycle: string }): ReactNode {
  const figures = useQuery(api.calls.costs.ofCycle, { accountId, cycle });
  return <MarginOfCustomer {...{ accountId, figures }} period={`the ${cycleMonth(cycle)} cycle`} />;
}

function MarginOfCustomer(props: {
  accountId: string;
  figures: Margin | null | undefined;
  period: string;
}): ReactNode {
  const { accountId, figures, period } = props;
  if (!figures?.calls) return null;
  const [exclusion] = figures.excluded;
  const note =
    exclusion !== undefined && `There is no margin, because this customer has ${REASONS[exclusion.reason]}.`;
  return (
    <MarginPanel figures={figures} period={period} href={`/ops/calls?customer=${accountId}`} note={note} />
  );
}

function MarginPanel(props: {
  figures: Margin;
  period: string;
  href: string;
  note: string | false;
}): ReactNode {
  const { calls, uncostedCalls, cost, margin, excluded } = props.figures;
  const isPartial = uncostedCalls > 0 || excluded.some(({ reason }) => reason === "counting");
  const unknown = <span className="text-muted">Not known</span>;
  const charges = Number(margin?.charges);
  return (
    <Panel
      id="margin"
      title="Model cost and margin"
      about={`Charges and packs in ${props.period}, minus what providers charge for the calls.`}
      docs="model-costs#cost-and-margin"
      aside={<ButtonLink href={props.href}>View calls</ButtonLink>}
    >
      <Figures>
        <Figure
          name="Calls"
          note={uncostedCalls > 0 ? `${formatUnits(uncostedCalls)} of unknown cost` : undefined}
        >
          {formatUnits(calls)}
        </Figure>
        <Figure name={isPartial && uncostedCalls < calls ? "Known cost" : "Cost"}>
          {uncostedCalls === calls ? unknown : <Charges charges={{ [COST_CURRENCY]: cost }} />}
        </Figure>
        <Figure
          name="Margin"
          note={
            margin && charges > 0
              ? `${PERCENT.format(Number(margin.amount) / charges)} of revenue`
              : undefined
          }
        >
          {margin === null ? (
            unknown
          ) : (
            <span className={Number(margin.amount) < 0 ? "text-bad" : ""}>
              <Charges charges={{ [COST_CURRENCY]: margin.amount }} />
            </span>
          )}
        </Figure>
      </Figures>
      {props.note && <p className="text-sm text-muted">{props.note}</p>}
    </Panel>
  );
}
