"use client";

import type { FunctionReturnType } from "convex/server";
import { SearchX } from "lucide-react";
import type { ReactNode } from "react";
import { api } from "../../../../convex/_generated/api";
import { isOrgCode } from "../../../../lib/kinde/owner.ts";
import { planName } from "../../../app/plan/plans.ts";
import { UsageBar } from "../../../app/usage-bar.tsx";
import { BackLink } from "../../../components/back-link.tsx";
import { ButtonLink } from "../../../components/button.tsx";
import { formatUnits } from "../../../components/format.ts";
import { Notice } from "../../../components/notice.tsx";
import { Panel, ScreenHead } from "../../../components/panel.tsx";
import { Empty, Loading } from "../../../components/states.tsx";
import { Ago, Instant, ZoneName } from "../../../components/time.tsx";
import { UsageFigures } from "../../../components/usage-figures.tsx";
import { nextChangeMs, totalsOf } from "../../../components/usage-totals.ts";
import { useUntilEnd } from "../../../components/use-until-end.ts";
import { AccountState } from "../accounts-screen.tsx";
import { ActsPanel } from "./acts-panel.tsx";
import { FeatureUsagePanel } from "./feature-usage-panel.tsx";
import { ToldPanels } from "./told-panels.tsx";
import { isAtProvider } from "../../../../lib/billing/provider.ts";
import { nextCycle } from "../../../../lib/billing/cycle.ts";

export type AccountView = NonNullable<FunctionReturnType<typeof api.screensAccounts.get>>;

/** One account: plan, limit, usage, what stands in its way, and what an operator can do about it. */
export function DetailScreen({ accountId }: { accountId: string }) {
  const account = useUntilEnd(api.screensAccounts.get, { accountId }, ({ usage }) => nextChangeMs(usage));
  if (account === undefined) return <Loading what="the account" rows={6} />;
  if (account === null) {
    return (
      <Empty
        icon={SearchX}
        title="Account not found"
        action={<ButtonLink href="/ops/accounts">All accounts</ButtonLink>}
      />
    );
  }
  return (
    <>
      <div className="flex flex-col gap-3">
        <BackLink href="/ops/accounts">All accounts</BackLink>
        <ScreenHead
          title={account.name}
          action={<ButtonLink href={`/ops/reconciliation/${account.id}`}>Meters and evidence</ButtonLink>}
        >
          {account.email !== null && account.email !== account.name ? account.email : "Created"}{" "}
          {account.email !== null && account.email !== account.name && "· Created "}
          <Instant ms={account.createdAtMs} />
        </ScreenHead>
      </div>
      <Standing account={account} />
      <UsagePanel account={account} />
      <FeatureUsagePanel accountId={account.id} />
      <ToldPanels accountId={account.id} cycle={account.cycle.name} />
      <ActsPanel account={account} />
      <FactsPanel account={account} />
    </>
  );
}

function Standing({ account: { overdueSinceMs, deletedAtMs, limitFailure } }: { account: AccountView }) {
  return (
    <>
      {deletedAtMs !== null && (
        <Notice tone="info" title="This account was deleted">
          Deleted <Ago ms={deletedAtMs} />. Sign-in is disabled and the ledger is retained.
        </Notice>
      )}
      {overdueSinceMs !== null && (
        <Notice
          tone="bad"
          title="An invoice is overdue"
          next="This clears when the invoice is paid or you settle it below. Settings controls whether new jobs are blocked."
        >
          Overdue since <Instant ms={overdueSinceMs} />.
        </Notice>
      )}
      {limitFailure !== null && (
        <Notice
          tone="warn"
          title="Could not fetch the limit from the provider"
          next="The cached limit is valid for ten minutes. After that, new jobs are refused until a refresh succeeds."
        >
          {limitFailure.reason}, <Ago ms={limitFailure.atMs} />.
        </Notice>
      )}
    </>
  );
}

function UsagePanel({ account }: { account: AccountView }) {
  const { freeUnits, limit, cycle } = account;
  const usage = { ...account.usage, limit: account.usage.limit ?? limit, freeUnits };
  return (
    <Panel
      id="usage"
      title={`Tokens in cycle ${cycle.name}`}
      about={
        <>
          Resets <Instant ms={cycle.endMs} />.{" "}
          {limit !== null && (
            <>
              Limit updated <Ago ms={limit.readAtMs} />.
            </>
          )}
        </>
      }
      aside={<AccountState account={account} />}
    >
      <UsageBar usage={{ ...usage, ...totalsOf(usage) }} />
      <UsageFigures usage={usage} />
    </Panel>
  );
}

const ANCHORS: Record<AccountView["cycleAnchorSource"], string> = {
  operator: "a date set by an operator",
  subscription: "the provider's sign-up date",
  agreement: "the start of the first agreement",
  creation: "the account's creation date",
};

function FactsPanel({ account }: { account: AccountView }) {
  const { provider, planKey, jobsPerMinute, cycle, cycleAnchorSource, cycleAnchorFrozenAtMs } = account;
  const next = nextCycle(account.cycleAnchorMs, cycle);
  return (
    <Panel id="facts" title="Details">
      <dl className="grid gap-x-6 gap-y-0.5 text-sm sm:gap-y-2 sm:grid-cols-[11rem_minmax(0,1fr)]">
        <Fact name="Plan">
          {isAtProvider({ provider })
            ? `${planName(planKey)} (${planKey})`
            : (account.localPlanKey ?? "Managed locally")}
        </Fact>
        <Fact name="Jobs per minute">{formatUnits(jobsPerMinute)}</Fact>
        <Fact name="Cycle">
          <Instant ms={cycle.startMs} /> to <Instant ms={cycle.endMs} />, anchored to{" "}
          {ANCHORS[cycleAnchorSource]}
          {cycleAnchorFrozenAtMs === null ? " (locks on first use)" : " (locked)"}
        </Fact>
        <Fact name="Next resets">
          {[cycle, next, nextCycle(account.cycleAnchorMs, next)].map(({ endMs }) => (
            <span key={endMs} className="block">
              <Instant ms={endMs} />
            </span>
          ))}
          <span className="block text-muted">
            Shown in <ZoneName />. Months are counted in UTC, so the local day can vary.
          </span>
        </Fact>
        <Fact name="Agreements">
          {account.agreements.length === 0
            ? "None"
            : account.agreements.map(({ agreementId, planKey: key, fromMs, untilMs }) => (
                <span key={agreementId} className="block break-words">
                  {key === null ? "no plan" : planName(key)},{" "}
                  {fromMs === 0 ? "from the start" : <Instant ms={fromMs} />}
                  {untilMs === null ? " to present" : " to "}
                  {untilMs !== null && <Instant ms={untilMs} />}{" "}
                  <span className="font-mono text-xs text-muted">{agreementId}</span>
                </span>
              ))}
        </Fact>
        <Fact name="Account ID">
          <Id text={account.id} />
        </Fact>
        <Fact name="External ID">
          <Id text={account.externalId} />
        </Fact>
        <Fact name={isOrgCode(account.kindeUserId) ? "Kinde organization" : "Kinde user"}>
          <Id text={account.kindeUserId} />
        </Fact>
        <Fact name="Provider customer ID">
          <Id text={account.customerId} />
        </Fact>
        {account.mergedIntoAccountId !== null && (
          <Fact name="Merged into">
            <Id text={account.mergedIntoAccountId} />
          </Fact>
        )}
      </dl>
    </Panel>
  );
}

function Fact({ name, children }: { name: string; children: ReactNode }) {
  return (
    <>
      <dt className="text-muted">{name}</dt>
      <dd className="mb-2 min-w-0 sm:mb-0">{children}</dd>
    </>
  );
}

function Id({ text }: { text: string | null }) {
  return text === null ? (
    <span className="text-muted">None</span>
  ) : (
    <span className="font-mono text-xs break-all">{text}</span>
  );
}
