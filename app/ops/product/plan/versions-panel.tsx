"use client";

import { useAction, useQuery } from "convex/react";
import { type ReactNode, useState } from "react";
import { api } from "../../../../convex/_generated/api";
import type { LocalPlan } from "../../../../convex/model/catalog/plans.ts";
import type { PlanVersions } from "../../../../convex/model/catalog/planVersions.ts";
import type { PriceMovePage } from "../../../../convex/model/subscriptions/changes/priceMoves.ts";
import type { UnitName } from "../../../../lib/rules/dashboard/price-sentence.ts";
import { useFeatureUnit } from "../../../components/billing/use-features.ts";
import { ActionButton } from "../../../components/forms/action-button.tsx";
import { FormDialog } from "../../../components/forms/form-dialog.tsx";
import { formatCount, formatUnits } from "../../../components/ui/format.ts";
import { Panel } from "../../../components/ui/panel.tsx";
import { type Column, Table } from "../../../components/ui/table.tsx";
import { toast } from "../../../components/ui/toast.tsx";
import { useLastDefined } from "../../../components/ui/use-last-defined.ts";
import { EffectList } from "../effect-list.tsx";
import { boughtTexts, lines, planFeeText, priceTexts } from "../plan-terms.tsx";

type Version = PlanVersions["versions"][number];
type Subscriber = PriceMovePage["subscribers"][number];

/** A version, and the first of its subscribers that a dry run would move. */
interface PreviewedMove {
  readonly version: number;
  readonly sample: readonly Subscriber[];
}

/** Lists the versions that subscribers have. It renders nothing for a plan without subscribers. */
export function VersionsPanel({ plan }: { plan: LocalPlan }): ReactNode {
  const { key } = plan;
  const { versions = [], isExact = true } = useQuery(api.catalog.planVersions, { key }) ?? {};
  const movePage = useAction(api.billing.stripeSync.movePage);
  const sync = useAction(api.billing.stripeSync.run);
  const unitOf = useFeatureUnit();
  const [previewed, setPreviewed] = useState<PreviewedMove>();
  if (isExact && versions.every(({ subscribers }) => subscribers === 0)) return null;

  /** A dry run stops at the first page with a change, because each subscriber takes several requests to Stripe. */
  async function move(version: number, dryRun: boolean): Promise<Subscriber[]> {
    const moved: Subscriber[] = [];
    let cursor: string | null = null;
    do {
      const page: PriceMovePage = await movePage({ key, version, cursor, dryRun });
      moved.push(
        ...page.subscribers.filter(({ status, replacesMove }) => status !== "current" || replacesMove),
      );
      cursor = dryRun && moved.length > 0 ? null : page.cursor;
    } while (cursor !== null);
    return moved;
  }

  async function preview(version: number): Promise<void> {
    const sample = await move(version, true);
    if (sample.length > 0) setPreviewed({ version, sample });
    else toast.done("These subscribers already pay the listed prices");
  }

  async function submit(version: number): Promise<string | null> {
    await sync({ key, dryRun: false });
    const moved = await move(version, false);
    const skipped = moved.filter(({ status }) => status === "skipped");
    const done = `${formatCount(moved.length - skipped.length, "subscriber")} will renew at the listed prices`;
    if (skipped[0] !== undefined)
      return `${done}. Skipped: ${formatUnits(skipped.length)}, such as ${skipped[0].externalId}. ${skipped[0].reason}.`;
    toast.done(done);
    return null;
  }

  return (
    <Panel
      id="versions"
      title="Versions"
      about="A Stripe subscriber keeps its fee, its prices and the units that it bought, until you move it."
      docs="change-your-prices"
    >
      <Table
        label="Versions"
        columns={versionColumns(plan, isExact, unitOf, preview)}
        rows={versions.filter(({ isListed, subscribers }) => isListed || subscribers > 0 || !isExact)}
        keyOf={({ version }) => String(version)}
      />
      <MoveDialog previewed={previewed} onClose={() => setPreviewed(undefined)} submit={submit} />
    </Panel>
  );
}

function versionColumns(
  plan: LocalPlan,
  isExact: boolean,
  unitOf: UnitName,
  preview: (version: number) => Promise<void>,
): Column<Version>[] {
  const { isAddOn } = plan;
  return [
    { name: "Version", cell: ({ version, isListed }) => `Version ${version}${isListed ? " (listed)" : ""}` },
    {
      name: "Prices",
      cell: (each) =>
        lines([planFeeText({ ...each, isAddOn }), ...priceTexts({ ...each, fee: undefined }, unitOf)]),
    },
    {
      name: "Units",
      cell: (each) =>
        lines(
          boughtTexts({ ...plan, included: {}, includedPerSeat: {}, includedPerDay: {}, ...each }, unitOf),
        ),
    },
    {
      name: "Subscribers",
      isNumber: true,
      cell: ({ subscribers }) => `${isExact ? "" : "At least "}${formatUnits(subscribers)}`,
    },
    {
      name: "Actions",
      isActions: true,
      cell: ({ version, subscribers }) =>
        !isAddOn &&
        (subscribers > 0 || !isExact) && (
          <ActionButton size="sm" aria-label={`Move version ${version}`} run={() => preview(version)}>
            Move
          </ActionButton>
        ),
    },
  ];
}

function MoveDialog(props: {
  previewed: PreviewedMove | undefined;
  onClose: () => void;
  submit: (version: number) => Promise<string | null>;
}): ReactNode {
  const { version = 0, sample = [] } = useLastDefined(props.previewed) ?? {};
  const changes = [...new Set(sample.flatMap((each) => each.changes ?? []))];
  return (
    <FormDialog
      title={`Move version ${version} to the listed prices?`}
      submitLabel="Move"
      isOpen={props.previewed !== undefined}
      onClose={props.onClose}
      submit={() => props.submit(version)}
    >
      <EffectList effects={changes.map((message) => ({ code: "changes", message }))} />
      <p className="text-sm text-muted">
        Each subscriber moves when its paid period ends, and a newly priced feature is billed from this cycle.
        Trials are skipped. Keep this page open until the move has finished.
      </p>
    </FormDialog>
  );
}
