"use client";

import Link from "next/link";
import { type ReactNode, useState } from "react";
import { sumUnits } from "../../../lib/rules/gate/audit.ts";
import type { UsageSummary } from "../../../lib/rules/usage/summary.ts";
import { Button, linkClass } from "../ui/button.tsx";
import { cycleDates } from "../billing/cycle-text.ts";
import { formatUnits } from "../ui/format.ts";
import { Panel } from "../ui/panel.tsx";

const LINKS_SHOWN = 15;

interface Row {
  readonly key: string;
  readonly name: ReactNode;
  readonly note?: string;
  readonly units: number;
  readonly missingUnitsMax?: number;
}

/** A cycle's billed clicks by link and by day. Each table adds up to the statement's clicks. */
export function ClickTables({ byLink, byDay }: { byLink: UsageSummary; byDay: UsageSummary }): ReactNode {
  const date = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeZone: "UTC" });
  const days = byDay.groups.map((day) => ({ ...day, name: date.format(Date.parse(day.key)) }));
  return (
    <div className="grid items-start gap-6 lg:grid-cols-2">
      <Panel id="clicks-by-link" title="Clicks by short link" about={`${cycleDates(byLink.cycle)} (UTC)`}>
        <ClicksByLink hasLinks byLink={byLink} />
      </Panel>
      <Panel id="clicks-by-day" title="Clicks by day" about="Days are in UTC.">
        <ClickTable by="Day" rows={days} summary={byDay} />
      </Panel>
    </div>
  );
}

/** With `hasLinks`, a link opens its page in the customer's app. */
export function ClicksByLink({ byLink, hasLinks }: { byLink: UsageSummary; hasLinks?: true }): ReactNode {
  const [showsAll, setShowsAll] = useState(false);
  const links = byLink.groups.flatMap(({ link, ...group }): Row[] => {
    if (link === undefined || group.units === 0) return [];
    const href = `/app/links/${group.key}?cycle=${byLink.cycle.name}`;
    const name =
      hasLinks && !link.isDeleted ? (
        <Link href={href} prefetch={false} className={linkClass}>
          /{link.code}
        </Link>
      ) : (
        `/${link.code}${link.isDeleted ? " (deleted)" : ""}`
      );
    return [{ ...group, name, note: link.title }];
  });
  const hidden = showsAll ? [] : links.splice(LINKS_SHOWN);
  const others = { key: "other", name: "Other short links", units: byLink.otherUnits + sumUnits(hidden) };
  return (
    <div className="flex flex-col gap-4">
      <ClickTable by="Short link" rows={[...links, others]} summary={byLink} />
      {hidden.length > 0 && <Button onClick={() => setShowsAll(true)}>Show more short links</Button>}
    </div>
  );
}

function ClickTable({
  by,
  rows,
  summary,
}: {
  by: string;
  rows: readonly Row[];
  summary: UsageSummary;
}): ReactNode {
  const { archivedUnits = 0, ungroupedUnits, totalUnits } = summary;
  const all: Row[] = [
    ...rows,
    { key: "archived", name: "Archived days", note: "Only their total is kept", units: archivedUnits },
    {
      key: "corrections",
      name: "Corrections and earlier usage",
      note: "Written off, carried between cycles, or counted by an earlier system",
      units: ungroupedUnits - archivedUnits,
    },
  ];
  return (
    <table aria-label={`Clicks by ${by.toLowerCase()}`} className="w-full text-sm">
      <thead>
        <tr className="text-xs text-muted *:pb-2 *:font-medium">
          <th className="text-left">{by}</th>
          <th className="text-right">Clicks</th>
        </tr>
      </thead>
      <tbody>
        {all
          .filter(({ units }) => units !== 0)
          .map(({ key, name, note, units, missingUnitsMax = 0 }) => (
            <tr key={key} className="border-t border-line align-top *:py-2">
              <td className="wrap-anywhere">
                {name}
                <span className="block text-xs text-muted">{note}</span>
              </td>
              <td className="pl-4 text-right whitespace-nowrap tabular-nums">
                {missingUnitsMax > 0 && "At least "}
                {formatUnits(units)}
              </td>
            </tr>
          ))}
      </tbody>
      <tfoot>
        <tr className="border-t border-line font-semibold *:pt-2">
          <th scope="row" className="text-left font-semibold">
            Total
          </th>
          <td className="text-right tabular-nums">{formatUnits(totalUnits)}</td>
        </tr>
      </tfoot>
    </table>
  );
}
