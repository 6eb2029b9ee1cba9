"use client";

import { useMutation } from "convex/react";
import { Shapes } from "lucide-react";
import { type ReactNode, useState } from "react";
import { api } from "../../../convex/_generated/api.js";
import type { Kind, Rate } from "../../../lib/rules/usage/kinds.ts";
import { formatNamedAmount, type Unit } from "../../../lib/shared/unit-text.ts";
import { ActionButton } from "../../components/forms/action-button.tsx";
import { formatUnits } from "../../components/ui/format.ts";
import { Panel } from "../../components/ui/panel.tsx";
import { EmptyState, Loading } from "../../components/ui/states.tsx";
import { type Column, Table } from "../../components/ui/table.tsx";
import { LocalTimestamp } from "../../components/ui/time.tsx";
import { useFeatureUnit } from "../../components/billing/use-features.ts";
import { usePeriodQuery } from "../../components/queries/use-period-query.ts";
import { keyAndNameColumns } from "./key-and-name.tsx";
import { KindDialog, NEW_KIND } from "./kind-dialog.tsx";
import { useDeletion } from "./use-deletion.tsx";

const RATE_COLUMN: Column<Kind> = { name: "Rate", cell: (kind) => <Rates kind={kind} /> };

export function KindsPanel(): ReactNode {
  const kinds = usePeriodQuery(api.kinds.list, {}, (list) =>
    Math.min(...list.kinds.map(({ next }) => next?.fromMs ?? Infinity)),
  )?.kinds;
  const [editing, setEditing] = useState<Kind>();
  const deletion = useDeletion(
    "Kind",
    useMutation(api.kinds.remove),
    "New requests with a count of this kind will fail. Running jobs keep their rate, and past usage is listed under the key instead of the name.",
  );
  const columns = keyAndNameColumns({ edit: setEditing, remove: deletion.ask }, RATE_COLUMN);
  return (
    <Panel
      id="kinds"
      title="Kinds"
      about="What each kind of work takes from a balance, on every plan."
      docs="credits"
      aside={<ActionButton run={() => setEditing(NEW_KIND)}>Add kind</ActionButton>}
    >
      {kinds === undefined ? (
        <Loading what="kinds" rows={1} />
      ) : kinds.length === 0 ? (
        <EmptyState icon={Shapes} title="No kinds" />
      ) : (
        <Table label="Kinds" columns={columns} rows={kinds} keyOf={({ key }) => key} />
      )}
      <KindDialog kind={editing} kinds={kinds ?? []} onClose={() => setEditing(undefined)} />
      {deletion.dialog}
    </Panel>
  );
}

/** Such as "40 credits each" or "3 credits per 1,000". */
function formatRate({ units, per }: Rate, unit: Unit): string {
  return `${formatNamedAmount(units, unit)} ${per === 1 ? "each" : `per ${formatUnits(per)}`}`;
}

function Rates({ kind }: { kind: Kind }): ReactNode {
  const unit = useFeatureUnit()(kind.feature);
  return (
    <span>
      {formatRate(kind, unit)}
      {kind.next && (
        <span className="block text-xs text-muted">
          Changes to {formatRate(kind.next, unit)} on <LocalTimestamp ms={kind.next.fromMs} />
        </span>
      )}
    </span>
  );
}
