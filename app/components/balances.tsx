import type { ReactNode } from "react";
import { describeCap } from "../../lib/rules/gate/cap-text.ts";
import type { CapView } from "../../lib/rules/gate/types.ts";
import { formatUnits } from "./format.ts";
import { MeterBar } from "./meter-bar.tsx";
import { LocalTimestamp } from "./time.tsx";

interface Amounts {
  readonly units: number;
  readonly usedUnits: number;
  readonly heldUnits: number;
}

/** The fields of one feature's usage that `Balances` shows. */
export interface BalancesData {
  readonly cycle: { readonly endMs: number };
  readonly included: {
    readonly units: number;
    readonly usedUnits: number;
    readonly rolledUnits?: number;
    readonly today?: { readonly units: number; readonly usedUnits: number; readonly resetsAtMs: number };
  } | null;
  readonly grants: readonly (Amounts & { readonly key: string; readonly expiresAtMs: number | null })[];
  readonly caps: readonly (CapView &
    Amounts & { readonly resetsAtMs: number | null; readonly isExhausted?: true })[];
}

function withoutHolds({ units, usedUnits }: Pick<Amounts, "units" | "usedUnits">): Amounts {
  return { units, usedUnits, heldUnits: 0 };
}

/**
 * Lists included units and grants in the order in which they are spent, followed by the caps. `isPlain` hides holds and
 * grant keys. The component runs no queries.
 */
export function Balances({ usage, isPlain = false }: { usage: BalancesData; isPlain?: boolean }): ReactNode {
  const { cycle, included, grants, caps } = usage;
  const shown = (amounts: Amounts): Amounts => (isPlain ? withoutHolds(amounts) : amounts);
  return (
    <ul className="flex flex-col gap-5 text-sm">
      {included?.today && (
        <Balance name="Included today" amounts={withoutHolds(included.today)}>
          Resets <LocalTimestamp ms={included.today.resetsAtMs} />
        </Balance>
      )}
      {included !== null && (included.units > 0 || !included.today) && (
        <Balance
          name={included.today ? "Included this cycle" : "Included"}
          amounts={withoutHolds(included)}
          note={
            included.rolledUnits
              ? `Rollover added ${formatUnits(included.rolledUnits)} included units`
              : undefined
          }
        >
          Resets <LocalTimestamp ms={cycle.endMs} />
        </Balance>
      )}
      {grants.map((grant) => (
        <Balance
          key={`grant ${grant.key}`}
          name="Prepaid"
          id={isPlain ? undefined : grant.key}
          amounts={shown(grant)}
        >
          {grant.expiresAtMs === null ? (
            "Does not expire"
          ) : (
            <>
              Expires <LocalTimestamp ms={grant.expiresAtMs} />
            </>
          )}
        </Balance>
      ))}
      {caps.map((cap) => (
        <Balance
          key={JSON.stringify([cap.key, cap.value])}
          name={`Usage cap of ${describeCap(cap)}`}
          amounts={shown(cap)}
          isBlocking={cap.isExhausted ?? cap.usedUnits >= cap.units}
          note={cap.counts === "plan" ? "Prepaid units not counted" : undefined}
        >
          {cap.resetsAtMs === null ? (
            "Starts with the next use"
          ) : (
            <>
              Resets <LocalTimestamp ms={cap.resetsAtMs} />
            </>
          )}
        </Balance>
      ))}
    </ul>
  );
}

function Balance(props: {
  name: string;
  id?: string;
  amounts: Amounts;
  note?: string;
  isBlocking?: boolean;
  /** When the balance resets or expires. */
  children: ReactNode;
}): ReactNode {
  const { units, usedUnits, heldUnits } = props.amounts;
  const look = props.isBlocking ? "over" : usedUnits >= units ? "spent" : "used";
  const notes = [look !== "used" && "Used up", heldUnits > 0 && `${formatUnits(heldUnits)} held`, props.note];
  const taken = `${formatUnits(usedUnits)} used${heldUnits > 0 ? `, ${formatUnits(heldUnits)} held` : ""}`;
  return (
    <li className="flex flex-col gap-1.5">
      <p className="flex flex-wrap items-baseline justify-between gap-x-4">
        <span className="min-w-0 grow basis-24 font-medium wrap-anywhere">
          {props.name}{" "}
          {props.id !== undefined && (
            <span className="font-mono text-xs font-normal text-muted">{props.id}</span>
          )}
        </span>
        <span className="tabular-nums">
          {formatUnits(usedUnits)} <span className="text-muted">of {formatUnits(units)} used</span>
        </span>
      </p>
      <MeterBar
        isSmall
        label={`${taken} of ${formatUnits(units)}`}
        whole={units}
        parts={[
          { name: "used", units: usedUnits, look },
          { name: "held", units: heldUnits, look: "held" },
        ]}
      />
      <p className="flex flex-wrap justify-between gap-x-4 text-xs text-muted tabular-nums">
        <span>{notes.filter(Boolean).join(" · ")}</span>
        <span>{props.children}</span>
      </p>
    </li>
  );
}
