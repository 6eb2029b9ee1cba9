import type { ReactNode } from "react";
import type { Statement } from "../../../convex/model/statements/statement.ts";
import { formatMoney, formatTotal } from "../../../lib/rules/billing/money.ts";
import type { Price } from "../../../lib/rules/billing/prices.ts";
import {
  availableUnitsOf,
  type Headline,
  headlineOf,
  unitsLeftOf,
} from "../../../lib/rules/dashboard/headline.ts";
import { ruleText } from "../../../lib/rules/dashboard/price-sentence.ts";
import { sumByKey } from "../../../lib/rules/dashboard/totals.ts";
import type { Standing } from "../../../lib/rules/gate/overdue.ts";
import { type Display, formatFigure, unitName, unitNameForCount } from "../../../lib/shared/unit-text.ts";
import { type Source, sourcesOf, withSpentUnits } from "./balance-sources.ts";
import { type RunningUsage, spentSoFarText, spentUnitsOf } from "./limit-warning.ts";
import { formatInstant } from "../ui/format.ts";
import { MeterBar, MeterSwatch } from "../ui/meter-bar.tsx";
import { type FeatureUsage, usageTotalsWithGrants } from "./usage-totals.ts";

type Usage = FeatureUsage & {
  readonly remainingUnits: number | null;
  readonly lateUnits: number;
  readonly overCapUnits: number;
  readonly isPriced: boolean;
  readonly price?: Price;
  readonly cycle: RunningUsage["cycle"];
  /** With this list, what the jobs have spent is not left, and the held units stay on the screen while they are 0. */
  readonly running?: RunningUsage["running"];
};

/** Further bars are folded, because a usage cap by member has one for each member. */
const BARS_SHOWN = 4;

/** The card around a customer's balances. */
export function Balances({ children }: { children: ReactNode }): ReactNode {
  return (
    <section
      aria-label="Balances"
      className="divide-y divide-line rounded-xl border border-line bg-card px-4 shadow-xs *:py-4 sm:px-6 sm:*:py-6"
    >
      {children}
    </section>
  );
}

/** One feature's balance, the same on every screen. The component runs no queries. */
export function Balance(props: {
  usage: Usage;
  feature: { readonly name: string; readonly display?: Display };
  /** What the cycle's usage costs so far. */
  charge?: string;
  /** Hides the amounts of holds and unbilled units, which mean nothing to a seller's customer. */
  isPlain?: boolean;
  /** Whether requests are refused, which can happen although units are left. */
  isBlocked?: boolean;
  overdue?: Standing | null;
  /** When the subscription ends, if it was canceled. Nothing resets from then on. */
  endsAtMs?: number | null;
  /** Puts the available units beside the figure on a wide screen, so that a hold does not move what is below. */
  isCompact?: boolean;
  children?: ReactNode;
}): ReactNode {
  const { overdue, charge, isPlain = false } = props;
  // A customer without credit cannot use overage, nor the included units of a plan that is withheld.
  const usage = {
    ...props.usage,
    ...(overdue?.isBlocked && { isPriced: false }),
    ...(overdue?.isPlanWithheld && { included: null }),
  };
  const { name, display } = props.feature;
  const headline = headlineOf(usage);
  const { running, cycle } = usage;
  const spentUnits = running ? spentUnitsOf({ running, cycle }) : 0;
  const heldNote = running && spentSoFarText({ running, cycle }, display);
  const units = headline.kind === "left" ? Math.max(0, headline.units - spentUnits) : headline.units;
  const figure = formatFigure(units, display, headline.kind);
  const availableUnits = availableUnitsOf({ ...headline, units }, usage);
  const isCapped =
    headline.kind === "left" &&
    usage.caps.some((cap) => cap.by === undefined && unitsLeftOf(cap) === headline.units);
  const endsInRefusal = headline.kind === "left" && headline.units === usage.remainingUnits;
  const isRed = props.isBlocked ?? usage.remainingUnits === 0;
  const sellsOverage = props.usage.isPriced && (usage.limit?.limitUnits ?? 0) > (usage.included?.units ?? 0);
  const isLimitStopped = overdue?.isPlanWithheld || (overdue?.isBlocked && sellsOverage);
  const usable = sourcesOf(usage, display, props.endsAtMs).filter(
    ({ kind }) => kind !== "limit" || !isLimitStopped,
  );
  const sources = withSpentUnits(usable, spentUnits);
  const bars = sources.map((source, index) => (
    // oxlint-disable-next-line react/no-array-index-key -- two usage caps can have the same name, and a bar has no state
    <SourceBar key={index} {...{ source, display }} />
  ));
  const folded = bars.length > BARS_SHOWN + 1 ? bars.splice(BARS_SHOWN) : [];
  return (
    <div role="group" aria-label={name} className="grid gap-x-10 gap-y-4 tabular-nums md:grid-cols-2">
      <div className="flex min-w-0 flex-col items-start gap-1 text-sm text-muted">
        <h2 className="text-base wrap-anywhere">
          <span
            className={`mr-0.5 text-3xl font-semibold tracking-tight sm:text-4xl ${isRed ? "text-bad" : "text-ink"}`}
          >
            {figure}
          </span>{" "}
          <span className="inline-block font-medium text-ink">
            {display?.currency === undefined && `${unitNameForCount(Number(figure), unitName(name))} `}
            {headline.kind}
          </span>
          {display?.currency !== undefined && <span className="inline-block pl-1 text-sm"> · {name}</span>}
          {isCapped && <span className="inline-block pl-1 text-sm"> under the usage cap</span>}
          {availableUnits !== null && (
            <span
              className={`block font-medium text-ink ${props.isCompact ? "md:inline-block md:pl-4" : ""}`}
            >
              {" "}
              {formatFigure(availableUnits, display, "left")} available now
              {isPlain && ", while work in progress holds the rest"}
            </span>
          )}
        </h2>
        {headline.canBeBilled && (
          <p className="text-ink">
            {priceText(usage.price, endsInRefusal ? "capped" : headline.kind, display)}
          </p>
        )}
        {charge && <p className="text-base font-semibold text-ink">{charge} so far</p>}
        <p className="empty:hidden">{factsOf(usage, headline, sources, display, isPlain).join(" · ")}</p>
        {!isPlain && <Holds usage={usage} display={display} note={heldNote} />}
        <div className="mt-3 flex flex-col items-start gap-3 text-pretty text-ink empty:hidden">
          {props.children}
        </div>
      </div>
      <div className="flex min-w-0 flex-col gap-4 text-sm empty:hidden">
        {bars.length > 0 && <ul className="flex flex-col gap-4">{bars}</ul>}
        {folded.length > 0 && (
          <details>
            <summary className="cursor-pointer text-xs text-muted hover:text-ink">
              View {folded.length} more
            </summary>
            <ul className="mt-4 flex flex-col gap-4">{folded}</ul>
          </details>
        )}
      </div>
    </div>
  );
}

/** What a feature's usage costs on a statement. Undefined if it costs nothing. */
export function chargeOf(statement: Statement | null | undefined, feature: string): string | undefined {
  const amounts = (statement?.lines ?? []).flatMap(({ currency, amount, ...line }) =>
    line.feature === feature && currency && amount && Number(amount) > 0 ? [[currency, amount] as const] : [],
  );
  const totals = Object.entries(sumByKey(amounts)).map(([currency, amount]) => formatTotal(amount, currency));
  return totals.join(" and ") || undefined;
}

/** Under a usage cap, billing does not start where the headline ends, so the text must not say "then". */
function priceText(
  price: Price | undefined,
  kind: Headline["kind"] | "capped",
  display: Display | undefined,
): string {
  const rate = price && ruleText(price.rule, (amount) => formatMoney(amount, price.currency), display);
  if (kind === "used") return rate ? `Billed at ${rate}` : "Usage is billed";
  if (kind === "left") return rate ? `Then ${rate}` : "Further usage is billed";
  return `Usage beyond included and prepaid units is billed${rate ? ` at ${rate}` : ""}`;
}

/** The facts that neither the headline nor a bar states. */
function factsOf(
  usage: Usage,
  { kind }: Headline,
  sources: readonly Source[],
  display: Display | undefined,
  isPlain: boolean,
): string[] {
  const { limit, cycle, remainingUnits } = usage;
  const counted = (units: number | undefined, text: string): string[] =>
    units ? [`${formatFigure(units, display, "used")} ${text}`] : [];
  const { usedUnits } = usageTotalsWithGrants(usage);
  const isInBar = sources.some(
    (bar) => bar.kind === "limit" && bar.isRestriction && bar.usedUnits === usedUnits,
  );
  const facts =
    kind === "left" && !isInBar ? [`${formatFigure(usedUnits, display, "used")} used this period`] : [];
  if (remainingUnits === null && limit?.limitUnits !== null)
    facts.push(limit === null ? "Limit not known" : "The limit may be outdated");
  if (limit?.limitUnits === null && kind === "used") facts.push("No limit");
  const hasPeriod = kind === "used" || Boolean(limit?.limitUnits);
  if (hasPeriod && !sources.some((bar) => bar.kind === "included" || bar.kind === "limit"))
    facts.push(`Period ends ${formatInstant(cycle.endMs)}`);
  if (isPlain) return facts;
  return [
    ...facts,
    ...counted(usage.setAsideUnits, "set aside for earlier jobs"),
    ...counted(usage.overdraftUnits, "beyond the limit and credits, not billed"),
    ...counted(usage.lateUnits, "reported late, not billed"),
    ...counted(usage.overCapUnits, "beyond a hold, not billed"),
  ];
}

function Holds(props: { usage: Usage; display: Display | undefined; note: string | undefined }): ReactNode {
  const { heldUnits } = usageTotalsWithGrants(props.usage);
  if (heldUnits === 0 && props.note === undefined) return null;
  return (
    <p className="*:mr-1.5 *:inline-block">
      <MeterSwatch look="held" />
      {formatFigure(heldUnits, props.display, "used")} held by running jobs
      {heldUnits > 0 && props.note && `, ${props.note}`}
    </p>
  );
}

function SourceBar(props: { source: Source; display: Display | undefined }): ReactNode {
  const { source, display } = props;
  const { name, units, usedUnits, spentUnits = 0, isRestriction } = source;
  const leftUnits = unitsLeftOf(source) - spentUnits;
  const heldUnits = Math.min(leftUnits, source.heldUnits - spentUnits);
  const kind = isRestriction ? "used" : "left";
  // Both round down, so that $4.996 of a cap of $5 do not read as all of it.
  const figure = formatFigure(isRestriction ? usedUnits : leftUnits, display, "left");
  const isOver = !isRestriction && usedUnits > units;
  const notes = [...source.notes, isOver && `${formatFigure(usedUnits - units, display, "used")} over`];
  const isFull = isRestriction && (source.isExhausted ?? leftUnits === 0);
  return (
    <li className="flex flex-col gap-1.5">
      <p className="flex flex-wrap items-baseline justify-between gap-x-4">
        <span className="min-w-0 grow basis-24 font-medium wrap-anywhere">{name}</span>{" "}
        <span>
          {figure}{" "}
          <span className="text-muted">
            of {formatFigure(units, display, isRestriction ? "exact" : "left")} {kind}
          </span>
        </span>
      </p>
      {/* The text above already states the amounts. */}
      <div aria-hidden>
        <MeterBar
          isSmall
          label={name}
          whole={units}
          parts={[
            {
              name: kind,
              units: isRestriction ? usedUnits : leftUnits - heldUnits,
              look: isFull ? "over" : isRestriction ? "spent" : "used",
            },
            { name: "held", units: heldUnits, look: "held" },
          ]}
        />
      </div>
      <p className="text-xs text-muted empty:hidden">{notes.filter(Boolean).join(" · ")}</p>
    </li>
  );
}
