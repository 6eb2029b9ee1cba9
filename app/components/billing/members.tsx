import type { ReactNode } from "react";
import { formatAmount, unitName } from "../../../lib/shared/unit-text.ts";
import { formatUnits } from "../ui/format.ts";

interface Members {
  readonly name: string;
  readonly count: number;
  readonly limit: number | null;
  readonly isLimitScheduled?: true;
}

/** Describes seats and the members that use them, as in "5 seats · 3 members". */
export function seatsText(seats: number, members: readonly Members[] = []): string {
  return [
    formatAmount(seats, "seats"),
    ...members.map(({ name, count }) => formatAmount(count, unitName(name))),
  ].join(" · ");
}

/** A row of `Balances` that says whether another member fits. */
export function MemberBalance({
  name,
  count,
  limit,
  isLimitScheduled,
  children,
}: Members & { children?: ReactNode }): ReactNode {
  const free = (limit ?? Infinity) - count;
  return (
    <div
      role="group"
      aria-label={name}
      className="flex flex-wrap items-center justify-between gap-x-4 gap-y-2 py-3! text-sm"
    >
      <div>
        <h2 className={`text-base font-medium tabular-nums ${free < 0 ? "text-bad" : ""}`}>
          {limit === null
            ? formatAmount(count, unitName(name))
            : `${formatUnits(count)} of ${formatAmount(limit, unitName(name))}`}
        </h2>
        {free < 0 && (
          <p className="text-muted">
            {formatUnits(-free)} over the limit. Remove some, or make room for them.
          </p>
        )}
        {free === 0 && <p className="text-muted">There is no room for another.</p>}
        {isLimitScheduled && <p className="text-muted">A scheduled change already lowers this limit.</p>}
      </div>
      {children}
    </div>
  );
}
