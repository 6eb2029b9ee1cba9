"use client";

import type { ReactNode } from "react";
import type { Statement } from "../../../convex/model/statements/statement.ts";
import type { Payments } from "../../../convex/model/subscriptions/payments/view.ts";
import type { PortalUsage } from "../../../lib/server/api/subscriptions/portal-routes.ts";
import { noChargesText, totalText } from "../../app/statement/statement-lines.tsx";
import { formatInstant } from "../../components/format.ts";
import { Notice } from "../../components/notice.tsx";
import { Figure, Figures } from "../../components/panel.tsx";
import {
  BalanceFigures,
  NextPaymentFigure,
  renewalText,
} from "../../components/payments/payment-figures.tsx";
import { Placeholder } from "../../components/states.tsx";
import { PayOverdueInvoice } from "./payment-panels.tsx";
import { portalStatusOf, subscriptionNotice } from "./status.ts";
import { type PortalFetchState, usePortal } from "./use-portal.ts";

const COLORS = { good: "text-good", warn: "text-warn", bad: "text-bad" } as const;

/** Shows the customer's status and payments, followed by any reasons why requests are refused. */
export function PortalSummary(props: {
  token: string;
  usage: PortalUsage;
  payments: PortalFetchState<Payments>;
  nameOfPlan: (planKey: string) => string;
}): ReactNode {
  const { usage, nameOfPlan } = props;
  const payments = props.payments.kind === "read" ? props.payments.value : null;
  const { name, tone, notices } = portalStatusOf(usage, formatInstant, payments?.debt.invoices.length);
  const coming = subscriptionNotice(usage, formatInstant);
  // The notice below describes the end of a trial and a change of plan.
  const isRenewing = usage.subscription?.trialEndMs === null && usage.subscription.change === undefined;
  const planNote = isRenewing && payments?.renewal ? renewalText(payments.renewal) : undefined;
  return (
    <section
      aria-label="Summary"
      className="flex flex-col gap-4 rounded-xl border border-line bg-card p-4 shadow-xs sm:p-6"
    >
      <Figures>
        <Figure name="Status">
          <span className={COLORS[tone]}>{name}</span>
        </Figure>
        {payments === null && (usage.subscription || props.payments.kind === "loading") ? (
          <Figure name={usage.subscription ? "Next payment" : "Amount so far"}>
            {props.payments.kind === "loading" ? <Placeholder /> : "Unavailable"}
          </Figure>
        ) : payments?.nextPayment ? (
          <NextPaymentFigure nextPayment={payments.nextPayment} />
        ) : (
          <AmountSoFar token={props.token} hasPurchases={Boolean(payments?.purchases.count)} />
        )}
        {payments && <BalanceFigures {...payments} />}
        {usage.plan !== null && (
          <Figure name="Plan" note={planNote}>
            <span className="wrap-anywhere">{nameOfPlan(usage.plan)}</span>
          </Figure>
        )}
      </Figures>
      {notices.map((notice) => (
        <Notice
          key={notice.title}
          tone={notice.tone}
          title={notice.title}
          next={
            notice.isDebt && usage.allowBilling && payments ? (
              <PayOverdueInvoice debt={payments.debt} />
            ) : undefined
          }
        >
          {notice.text}
        </Notice>
      ))}
      {coming !== null && (
        <Notice tone="info" title={coming.title}>
          {coming.text}
        </Notice>
      )}
    </section>
  );
}

/** The open statement's total, for a customer without a next payment. A pack buyer has its purchases instead of "No usage charges". */
function AmountSoFar({ token, hasPurchases }: { token: string; hasPurchases: boolean }): ReactNode {
  const read = usePortal<Statement>(token, "statement");
  const statement = read.kind === "read" ? read.value : null;
  if (
    hasPurchases &&
    (statement === null ? read.kind === "loading" : noChargesText(statement, String) !== null)
  )
    return null;
  return (
    <Figure
      name="Amount so far"
      note={statement === null ? undefined : `Cycle ends ${formatInstant(statement.cycle.endMs)}`}
    >
      {read.kind === "loading" ? <Placeholder /> : amountText(statement)}
    </Figure>
  );
}

function amountText(statement: Statement | null): string {
  if (statement === null) return "Unavailable";
  if (noChargesText(statement, String) !== null) return "No usage charges";
  return totalText(statement) ?? "See your invoice";
}
