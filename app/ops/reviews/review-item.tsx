"use client";

import type { ReactNode } from "react";
import { useFeatureUnit, useFigure } from "../../components/billing/use-features.ts";
import { ActionButton } from "../../components/forms/action-button.tsx";
import { Badge } from "../../components/ui/badge.tsx";
import { ButtonLink } from "../../components/ui/button.tsx";
import { ExternalLink } from "../../components/ui/external-link.tsx";
import { TimeAgo, LocalTimestamp } from "../../components/ui/time.tsx";
import { usePlanName } from "../accounts/customer-cells.tsx";
import { Actor } from "../actor.tsx";
import { OwnerLink } from "../owner-link.tsx";
import { CheckInvoices } from "../stripe/check-invoices.tsx";
import { summarizeReview } from "./amounts.ts";
import { DECISION_LABELS, reviewKindLabels, type ReviewView } from "./labels.ts";

/** One review, with its description, its evidence, and either its decision or a button to resolve it. */
export function ReviewItem({ review, onDecide }: { review: ReviewView; onDecide: () => void }) {
  const { name, about } = review;
  const figure = useFigure(review.feature ?? "");
  const [summary, { url }] = [summarizeReview(review, useFeatureUnit(), usePlanName()), review];
  // A review without a choice is only resolved, which the line at its end says.
  const hasChoice = reviewKindLabels(review.kind).decisions !== undefined;
  const isOpen = review.status === "open";
  return (
    <li className="flex flex-col gap-3 py-5 first:pt-1 last:pb-1">
      <div className="flex flex-wrap items-start justify-between gap-x-4 gap-y-2">
        <div className="flex min-w-0 flex-col gap-1">
          <h3 className="flex flex-wrap items-center gap-2 text-sm font-semibold">
            {name}
            {review.decision !== null && hasChoice && (
              <Badge tone="good">
                {DECISION_LABELS[review.decision as keyof typeof DECISION_LABELS]?.done ?? review.decision}
              </Badge>
            )}
          </h3>
          <p className="flex flex-wrap items-center gap-x-2 text-sm text-muted">
            {review.account !== null && <OwnerLink account={review.account} />}
            <span>
              opened <TimeAgo ms={review.openedAtMs} />
            </span>
          </p>
        </div>
        <div className="flex flex-wrap gap-2">
          <Evidence review={review} />
          {isOpen && review.kind === "stripe_invoice_differs" && review.accountId !== null && (
            <CheckInvoices accountId={review.accountId} />
          )}
          {isOpen && (
            <ActionButton size="sm" look="primary" run={onDecide}>
              Resolve<span className="sr-only">: {summary}</span>
            </ActionButton>
          )}
        </div>
      </div>
      <p className={`text-sm break-words ${review.difference === null ? "" : "font-medium"}`}>
        {summary} {url !== null && <ExternalLink href={url}>View in Stripe</ExternalLink>}
      </p>
      {review.late !== null && (
        <dl className="grid grid-cols-2 gap-3 text-sm sm:flex sm:gap-8">
          <Fact name="Ledger">{figure(review.late.ledgerUnits)}</Fact>
          <Fact name="Reported on time">{figure(review.late.sentUnits)}</Fact>
          {review.late.maybeSentUnits !== null && (
            <Fact name="Unconfirmed">{figure(review.late.maybeSentUnits)}</Fact>
          )}
          {review.late.acceptedUnits !== undefined && (
            <Fact name="Accepted earlier">{figure(review.late.acceptedUnits)}</Fact>
          )}
          <Fact name={review.late.lateUnits < 0 ? "Difference" : "Late"}>
            {figure(review.late.lateUnits)}
          </Fact>
        </dl>
      )}
      {isOpen ? (
        <p className="text-sm text-muted">{about}</p>
      ) : (
        <div className="text-sm text-muted">
          <p className="flex flex-wrap gap-x-1">
            {review.status === "withdrawn" ? "Withdrawn" : "Resolved"} by{" "}
            <Actor actor={review.decidedBy ?? "unknown"} account={review.decidedByAccount} />
            {review.decidedAtMs !== null && (
              <span>
                on <LocalTimestamp ms={review.decidedAtMs} />
              </span>
            )}
          </p>
          {review.note !== null && review.note !== "" && <p className="break-words">{review.note}</p>}
        </div>
      )}
    </li>
  );
}

function Evidence({ review: { kind, accountId } }: { review: ReviewView }) {
  const { evidence } = reviewKindLabels(kind);
  if (evidence === "meter" && accountId !== null) {
    return (
      <ButtonLink size="sm" href={`/ops/reconciliation/${accountId}`}>
        Evidence
      </ButtonLink>
    );
  }
  if (evidence === "inbox") {
    return (
      <ButtonLink size="sm" href="/ops/inbox?status=dead">
        Failed events
      </ButtonLink>
    );
  }
  return evidence === "drift" ? (
    <ButtonLink size="sm" href="/ops/drift">
      Plan drift
    </ButtonLink>
  ) : null;
}

function Fact({ name, children }: { name: string; children: ReactNode }) {
  return (
    <div>
      <dt className="text-xs text-muted">{name}</dt>
      <dd className="font-medium tabular-nums">{children}</dd>
    </div>
  );
}
