"use client";

import { useQuery } from "convex/react";
import { api } from "../../../convex/_generated/api";
import { Badge } from "../../components/badge.tsx";
import { buttonClass } from "../../components/button.tsx";
import { formatUnits } from "../../components/format.ts";
import { formatLimitSuffix } from "../../components/limit-text.ts";
import { Notice } from "../../components/notice.tsx";
import { Figure, Figures, Panel, ScreenHeader } from "../../components/panel.tsx";
import { Loading } from "../../components/states.tsx";
import { LocalTimestamp } from "../../components/time.tsx";
import { BillingPermissionNotice } from "../billing-permission.tsx";
import { UsageBar } from "../usage-bar.tsx";
import { CHANGE_PLAN_HREF } from "./portal-page.ts";
import { currentPlanKey, planNameLookup } from "./plans.ts";
import { useUsage } from "../use-usage.ts";
import { hasExternalProvider } from "../../../lib/rules/billing/provider.ts";
import { useKindePlans } from "../../components/kinde-plans.tsx";
import type { KindePlan } from "../../../lib/providers/kinde/plans.ts";
import { formatMoney } from "../../../lib/rules/billing/money.ts";
import { getOwnProperty } from "../../../lib/shared/own-value.ts";

/** Shows the account's plan and the other available plans. */
export function PlanScreen({ currency }: { currency: string }) {
  const plans = useKindePlans();
  const me = useQuery(api.signIn.me, {});
  const usage = useUsage();
  const credits = useQuery(api.screensPlans.reminderCredits, {});
  if (me == null || usage === undefined) return <Loading what="your plan" rows={6} />;
  const { provider } = me;
  const planKey = currentPlanKey(me);
  const isOffered = plans.some(({ key }) => key === planKey);
  return (
    <>
      <ScreenHeader
        title="Plan"
        action={
          me.canManageBilling && (
            <a href={CHANGE_PLAN_HREF} className={buttonClass("primary")}>
              {planKey === null ? "Choose a plan" : "Change plan"}
            </a>
          )
        }
      >
        Your plan sets your limits. Upgrades apply immediately, and running jobs keep their holds.
      </ScreenHeader>
      <BillingPermissionNotice action="change the plan" />
      <Panel id="current" title="Your plan">
        <Figures>
          <Figure name="Plan">{planNameLookup(plans)(planKey)}</Figure>
          <Figure name="Used this cycle">
            {formatUnits(usage.usedUnits)}
            <span className="text-base font-normal text-muted"> {formatLimitSuffix(usage.limit)}</span>
          </Figure>
          <Figure name="Next cycle">
            <span className="text-base">
              <LocalTimestamp ms={usage.cycle.endMs} />
            </span>
          </Figure>
        </Figures>
        <UsageBar isSmall usage={usage} />
        {!hasExternalProvider({ provider }) && (
          <Notice tone="info" title="Your limit is set by an operator">
            Changing plans does not affect it.
          </Notice>
        )}
        {planKey !== null && !isOffered && (
          <Notice tone="info" title="Your plan is not listed here">
            See the billing provider for details of the <code className="font-mono">{planKey}</code> plan.
          </Notice>
        )}
      </Panel>
      <section aria-labelledby="plans" className="flex flex-col gap-4">
        <h2 id="plans" className="text-base font-semibold">
          Plans
        </h2>
        <ul className="grid gap-4 md:grid-cols-3">
          {plans.map((plan) => (
            <PlanCard
              key={plan.key}
              plan={plan}
              isCurrent={plan.key === planKey}
              currency={currency}
              creditUnits={credits && (getOwnProperty(credits, plan.key) ?? 0)}
            />
          ))}
        </ul>
        <p className="text-sm text-muted">
          Plan changes and payments go through the billing provider. If you downgrade below your current
          usage, new jobs are refused until the next cycle.
        </p>
      </section>
    </>
  );
}

function PlanCard(props: {
  plan: KindePlan;
  currency: string;
  isCurrent: boolean;
  /** Undefined while it loads. */
  creditUnits: number | undefined;
}) {
  const { plan, currency, isCurrent, creditUnits } = props;
  const { key, name, fee, tokens, clicks = null, clickPrice, description } = plan;
  return (
    <li
      aria-labelledby={`plan-${key}`}
      className={`flex flex-col gap-4 rounded-xl border bg-card p-5 wrap-anywhere ${isCurrent ? "border-accent ring-1 ring-accent" : "border-line"}`}
    >
      <div className="flex items-center justify-between gap-2">
        <h3 id={`plan-${key}`} className="font-semibold">
          {name}
        </h3>
        {isCurrent && <Badge tone="accent">Current plan</Badge>}
      </div>
      <p>
        <span className="text-3xl font-semibold tracking-tight tabular-nums">
          {formatMoney(fee, currency).replace(/\.00$/, "")}
        </span>
        <span className="text-sm text-muted"> per month</span>
      </p>
      <ul className="flex flex-col gap-1.5 text-sm">
        <li>
          <span className="font-medium tabular-nums">
            {tokens === null ? "Unlimited" : formatUnits(tokens)}
          </span>{" "}
          tokens per cycle
        </li>
        <li>
          <span className="font-medium tabular-nums">
            {creditUnits === undefined ? "…" : formatUnits(creditUnits)}
          </span>{" "}
          reminder credits per month
        </li>
        {(clicks !== null || clickPrice !== undefined) && (
          <li>
            {clicks === null ? "Unlimited clicks" : `Up to ${formatUnits(clicks)} clicks per cycle`}
            {clickPrice !== undefined &&
              (Number(clickPrice) === 0 ? ", free of charge" : `, ${formatMoney(clickPrice, currency)} each`)}
          </li>
        )}
        {description !== undefined && <li className="text-muted">{description}</li>}
      </ul>
    </li>
  );
}
