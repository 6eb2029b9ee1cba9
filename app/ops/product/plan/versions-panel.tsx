"use client";

import { useAction, useQuery } from "convex/react";
import type { FunctionReturnType } from "convex/server";
import Link from "next/link";
import { type ReactNode, useState } from "react";
import { api } from "../../../../convex/_generated/api";
import type { LocalPlan } from "../../../../convex/model/catalog/plans.ts";
import type { PlanVersions } from "../../../../convex/model/catalog/planVersions.ts";
import type { PriceMovePage } from "../../../../convex/model/subscriptions/changes/priceMoves.ts";
import type { UnitName } from "../../../../lib/rules/dashboard/price-sentence.ts";
import { PORTAL_NOTE } from "../../../../lib/rules/subscriptions/price-move.ts";
import { useFeatureUnit } from "../../../components/billing/use-features.ts";
import { ActionButton } from "../../../components/forms/action-button.tsx";
import { FormDialog } from "../../../components/forms/form-dialog.tsx";
import { formatUnits } from "../../../components/ui/format.ts";
import { linkClass } from "../../../components/ui/button.tsx";
import { Notice } from "../../../components/ui/notice.tsx";
import { Panel } from "../../../components/ui/panel.tsx";
import { type Column, Table } from "../../../components/ui/table.tsx";
import { toast } from "../../../components/ui/toast.tsx";
import { useLastDefined } from "../../../components/ui/use-last-defined.ts";
import { EffectList } from "../effect-list.tsx";
import { boughtTexts, lines, planFeeText, priceTexts } from "../plan-terms.tsx";
import { describeMoves } from "./move-text.ts";

type Version = PlanVersions["versions"][number];
type Subscriber = PriceMovePage["subscribers"][number];

/** The subscribers of a version that a move changes. A dry run has only the first of them. */
interface Move {
  readonly version: number;
  readonly previewId: string;
  readonly subscribers: readonly Subscriber[];
}

const countText = (count: number, isExact: boolean): string =>
  `${isExact ? "" : "At least "}${formatUnits(count)}`;

/** Lists the versions that subscribers have. It renders nothing for a plan without subscribers. */
export function VersionsPanel({ plan }: { plan: LocalPlan }): ReactNode {
  const { key } = plan;
  const { versions = [], isExact = true } = useQuery(api.catalog.planVersions, { key }) ?? {};
  const movePage = useAction(api.billing.stripeSync.movePage);
  const sync = useAction(api.billing.stripeSync.run);
  const unitOf = useFeatureUnit();
  const [previewed, setPreviewed] = useState<Move>();
  const [moved, setMoved] = useState<readonly Subscriber[]>();
  const scheduled = useQuery(api.dashboard.plan.scheduledMoves, { key }) ?? [];
  if (isExact && versions.every(({ subscribers }) => subscribers === 0)) return null;

  /** A dry run stops at the first page with a change, because each subscriber takes several requests to Stripe. */
  async function move(version: number, confirmedId?: string): Promise<Move> {
    const dryRun = confirmedId === undefined;
    const subscribers: Subscriber[] = [];
    let page: PriceMovePage | undefined;
    do {
      page = await movePage({ key, version, cursor: page?.cursor ?? null, dryRun, previewId: confirmedId });
      subscribers.push(
        ...page.subscribers.filter(({ status, replacesMove }) => status !== "current" || replacesMove),
      );
      if (dryRun && subscribers.length > 0) break;
    } while (page.cursor !== null);
    return { version, previewId: page.previewId, subscribers };
  }

  async function preview(version: number): Promise<void> {
    const found = await move(version);
    if (found.subscribers.length > 0) setPreviewed(found);
    else toast.done("These subscribers already pay the listed prices");
  }

  async function submit({ version, previewId }: Move): Promise<string | null> {
    await sync({ key, dryRun: false });
    setMoved((await move(version, previewId)).subscribers);
    return null;
  }

  return (
    <Panel
      id="versions"
      title="Versions"
      about="A Stripe subscriber keeps its fee, its prices and the units that it bought, until you move it."
      docs="change-your-prices"
    >
      {moved !== undefined && <MoveResult subscribers={moved} planKey={key} />}
      <Table
        label="Versions"
        columns={versionColumns(plan, isExact, scheduled, unitOf, preview)}
        rows={versions.filter(({ isListed, subscribers }) => isListed || subscribers > 0 || !isExact)}
        keyOf={({ version }) => String(version)}
      />
      <MoveDialog previewed={previewed} onClose={() => setPreviewed(undefined)} submit={submit} />
    </Panel>
  );
}

function MoveResult({
  subscribers,
  planKey,
}: {
  subscribers: readonly Subscriber[];
  planKey: string;
}): ReactNode {
  const others = subscribers.filter(({ status, isOnTrial }) => status === "skipped" && !isOnTrial);
  return (
    <Notice
      isAnnounced
      tone={others.length > 0 ? "warn" : "good"}
      title={describeMoves(subscribers)}
      next={
        subscribers.some(({ isOnTrial }) => isOnTrial) && (
          <>
            <CustomersLink filter={{ plan: planKey, only: "trial" }}>A trial</CustomersLink> keeps its prices,
            unless you move it on its own page.
          </>
        )
      }
    >
      {others[0] && `Skipped, for example ${others[0].externalId}: ${others[0].reason}.`}
    </Notice>
  );
}

function CustomersLink({
  filter,
  children,
}: {
  filter: Record<string, string>;
  children: ReactNode;
}): ReactNode {
  return (
    <Link href={`/ops/accounts?${new URLSearchParams(filter)}`} prefetch={false} className={linkClass}>
      {children}
    </Link>
  );
}

function versionColumns(
  plan: LocalPlan,
  isExact: boolean,
  scheduled: FunctionReturnType<typeof api.dashboard.plan.scheduledMoves>,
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
      cell: ({ version, subscribers }) => {
        const count = countText(subscribers, isExact);
        const { moves = 0, isExact: isWhole = true } =
          scheduled.find((each) => each.version === version) ?? {};
        const filter = { plan: plan.key, version: String(version) };
        return (
          <>
            {isAddOn || count === "0" ? count : <CustomersLink filter={filter}>{count}</CustomersLink>}
            {moves > 0 && (
              <span className="block text-xs text-muted">{countText(moves, isWhole)} will move</span>
            )}
          </>
        );
      },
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
  previewed: Move | undefined;
  onClose: () => void;
  submit: (previewed: Move) => Promise<string | null>;
}): ReactNode {
  const shown = useLastDefined(props.previewed) ?? { version: 0, previewId: "", subscribers: [] };
  const changes = [...new Set(shown.subscribers.flatMap((each) => each.changes ?? []))];
  return (
    <FormDialog
      title={`Move version ${shown.version} to the listed prices?`}
      submitLabel="Move"
      isOpen={props.previewed !== undefined}
      onClose={props.onClose}
      submit={() => props.submit(shown)}
    >
      <EffectList effects={changes.map((message) => ({ code: "changes", message }))} />
      <p className="text-sm text-muted">
        Each subscriber moves when its paid period ends, and a newly priced feature is billed from this cycle.
        Trials are skipped. Keep this page open until the move has finished.
      </p>
      <p className="text-sm text-muted">{PORTAL_NOTE}</p>
    </FormDialog>
  );
}
