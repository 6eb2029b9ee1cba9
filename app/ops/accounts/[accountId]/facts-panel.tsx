import type { ReactNode } from "react";
import { nextCycle } from "../../../../lib/billing/cycle.ts";
import { isAtProvider } from "../../../../lib/billing/provider.ts";
import { isOrgCode } from "../../../../lib/kinde/owner.ts";
import { planName } from "../../../app/plan/plans.ts";
import { ButtonLink } from "../../../components/button.tsx";
import { formatUnits } from "../../../components/format.ts";
import { Panel } from "../../../components/panel.tsx";
import { Instant, ZoneName } from "../../../components/time.tsx";
import type { AccountView } from "./detail-screen.tsx";

const ANCHORS: Record<AccountView["cycleAnchorSource"], string> = {
  operator: "a date set by an operator",
  subscription: "the provider's sign-up date",
  agreement: "the start of the first agreement",
  creation: "the account's creation date",
};

export function FactsPanel({ account }: { account: AccountView }): ReactNode {
  const { provider, jobsPerMinute, cycle, cycleAnchorSource, cycleAnchorFrozenAtMs } = account;
  const next = nextCycle(account.cycleAnchorMs, cycle);
  return (
    <Panel
      id="facts"
      title="Details"
      aside={
        <ButtonLink size="sm" href={`/ops/reconciliation/${account.id}`}>
          Meters and evidence
        </ButtonLink>
      }
    >
      <dl className="grid gap-x-6 gap-y-0.5 text-sm sm:gap-y-2 sm:grid-cols-[11rem_minmax(0,1fr)]">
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
        {isAtProvider({ provider }) && <KindeFacts account={account} />}
        <Fact name="Account ID">
          <Id text={account.id} />
        </Fact>
        <Fact name="Your ID">
          <Id text={account.externalId} />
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

/** A local plan has no agreement at a provider. */
function KindeFacts({ account }: { account: AccountView }): ReactNode {
  return (
    <>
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
      <Fact name={isOrgCode(account.kindeUserId) ? "Kinde organization" : "Kinde user"}>
        <Id text={account.kindeUserId} />
      </Fact>
      <Fact name="Provider customer ID">
        <Id text={account.customerId} />
      </Fact>
    </>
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
