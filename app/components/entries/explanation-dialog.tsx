"use client";

import { useQuery } from "convex/react";
import { type ReactNode, useState } from "react";
import { api } from "../../../convex/_generated/api";
import type { EntryView } from "../../../convex/model/statements/entryViews.ts";
import { formatMoney } from "../../../lib/rules/billing/money.ts";
import { hasNoUnits } from "../../../lib/rules/ledger/parts.ts";
import { explainEntry } from "../../../lib/rules/statements/explanation.ts";
import { useFeatureUnit } from "../billing/use-features.ts";
import { Button, ButtonLink } from "../ui/button.tsx";
import { CopyButton } from "../ui/copy-button.tsx";
import { Dialog } from "../forms/dialog.tsx";
import { formatInstant, formatInstantSeconds } from "../ui/format.ts";
import { Loading } from "../ui/states.tsx";
import { useKindePlanName } from "../billing/kinde-plans.tsx";

export type ExplanationQuery = typeof api.entries.why | typeof api.entries.whyForOperator;

/**
 * Explains step by step why an entry was or was not counted, from the ledger row to the meter, and lists the underlying
 * data.
 */
export function ExplanationDialog(props: {
  query: ExplanationQuery;
  entry: EntryView | null;
  metersHref: string;
  isOpen: boolean;
  onClose: () => void;
}) {
  return (
    <Dialog isForReading isOpen={props.isOpen} onClose={props.onClose} title={titleOf(props.entry)}>
      {props.entry?.isRefunded && (
        <p className="text-sm font-medium text-accent">This usage was later refunded, so it is not billed.</p>
      )}
      {props.entry !== null && (
        <ExplanationNavigator
          key={props.entry.id}
          query={props.query}
          entryId={props.entry.id}
          metersHref={props.metersHref}
        />
      )}
    </Dialog>
  );
}

function titleOf(entry: EntryView | null): string {
  if (entry?.origin.kind === "take_back") return "What was refunded?";
  return entry !== null && hasNoUnits(entry) ? "Why was this not counted?" : "Why was this counted?";
}

/**
 * Explains one entry. From a correction, the user can switch to the original entry. From an entry whose units were
 * moved to another meter, the user can switch to the correction that moved them.
 */
function ExplanationNavigator(props: { query: ExplanationQuery; entryId: string; metersHref: string }) {
  const [shownId, setShownId] = useState(props.entryId);
  return <Explanation {...props} key={shownId} entryId={shownId} onShow={setShownId} />;
}

function Explanation(props: {
  query: ExplanationQuery;
  entryId: string;
  metersHref: string;
  onShow: (entryId: string) => void;
}) {
  const planName = useKindePlanName();
  const unitOf = useFeatureUnit();
  const { query, entryId, metersHref, onShow } = props;
  const found = useQuery(query, { entryId });
  if (found === undefined) return <Loading what="the reasons" />;
  if (found === null) return <p className="text-sm">Entry not found.</p>;
  const { entry, facts } = found;
  const { agreementId, feature, cycle, origin } = entry;
  const { moved } = facts;
  const showsRecordedTime = origin.kind !== "click" && origin.kind !== "job";
  // The explanation does not need the account's id, so it is left empty.
  const meter = { accountId: "", agreementId, feature, cycle };
  const { title, reasons } = explainEntry(
    { ...facts, entry, meter, unit: unitOf(feature) },
    formatInstant,
    planName,
  );
  return (
    <div className="flex flex-col gap-4 text-sm">
      <p className="text-base font-semibold">{title}</p>
      <ol className="flex list-decimal flex-col gap-2 pl-5 marker:text-muted">
        {reasons.map((reason) => (
          <li key={reason} className="pl-1 break-words">
            {reason}
          </li>
        ))}
      </ol>
      <dl className="flex flex-col gap-1.5 border-t border-line pt-4 text-xs">
        {origin.kind === "click" && (
          <>
            <Fact name="User agent">{origin.agent ?? "Not provided"}</Fact>
            <Fact name="Referrer">{origin.referrer ?? "Not provided"}</Fact>
          </>
        )}
        {entry.model?.cost !== undefined && (
          <Fact name="Model cost">{formatMoney(entry.model.cost, "USD")}</Fact>
        )}
        {origin.kind === "job" && (
          <Fact name="Job">
            <span className="font-mono">{origin.jobId}</span>
          </Fact>
        )}
        {agreementId !== null && facts.proof.isAtProvider && (
          <Fact name="Agreement">
            <span className="font-mono">{agreementId}</span>
          </Fact>
        )}
        <Fact name="Entry">
          <span className="font-mono">{entry.id}</span>
        </Fact>
        {showsRecordedTime && (
          <>
            <Fact name="Occurred">{formatInstantSeconds(entry.atMs)}</Fact>
            <Fact name="Recorded">{formatInstantSeconds(entry.bookedAtMs)}</Fact>
          </>
        )}
      </dl>
      <div className="flex flex-wrap gap-2">
        {"correctsEntryId" in origin && (
          <Button size="sm" onClick={() => onShow(origin.correctsEntryId)}>
            View original entry
          </Button>
        )}
        {moved !== null && (
          <Button size="sm" onClick={() => onShow(moved.entryId)}>
            View correction
          </Button>
        )}
        {facts.proof.isAtProvider && (
          <ButtonLink size="sm" href={metersHref}>
            View meters
          </ButtonLink>
        )}
        <CopyButton text={entry.id} label="Copy entry ID" />
      </div>
    </div>
  );
}

function Fact({ name, children }: { name: string; children: ReactNode }) {
  return (
    <div className="grid grid-cols-[6rem_minmax(0,1fr)] gap-3">
      <dt className="text-muted">{name}</dt>
      <dd className="break-words">{children}</dd>
    </div>
  );
}
