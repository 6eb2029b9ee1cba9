"use client";

import { useQuery } from "convex/react";
import { api } from "../../../convex/_generated/api";
import { formatFigure } from "../../../lib/shared/unit-text.ts";
import { Amount } from "../../components/billing/amount.tsx";
import { Balance } from "../../components/billing/balance.tsx";
import { Badge } from "../../components/ui/badge.tsx";
import { buttonClass } from "../../components/ui/button.tsx";
import { formatUnits } from "../../components/ui/format.ts";
import { isExhausted, limitedFeatures } from "../../components/billing/limited-features.ts";
import { Notice } from "../../components/ui/notice.tsx";
import { Figure, Figures, Panel, ScreenHeader } from "../../components/ui/panel.tsx";
import { Loading } from "../../components/ui/states.tsx";
import { LocalTimestamp } from "../../components/ui/time.tsx";
import { nextChangeMs } from "../../components/billing/usage-totals.ts";
import { useFeatures } from "../../components/billing/use-features.ts";
import { usePeriodQuery } from "../../components/queries/use-period-query.ts";
import { BillingPermissionNotice } from "../billing-permission.tsx";
import { ClickLimitNotice } from "../../components/links/click-limit-notice.tsx";
import { CHANGE_PLAN_HREF } from "../../components/session/portal-page.ts";
import { currentPlanKey, planNameLookup } from "../../components/billing/plans.ts";
import { useUsage } from "../../components/usage/use-usage.ts";
import { FEATURE_CLICKS, FEATURE_TOKENS, featureByKey } from "../../../lib/rules/billing/features.ts";
import { hasExternalProvider } from "../../../lib/rules/billing/provider.ts";
import { useKindePlans } from "../../components/billing/kinde-plans.tsx";
import type { KindePlan } from "../../../lib/providers/kinde/plans.ts";
import { formatMoney } from "../../../lib/rules/billing/money.ts";
import { getOwnProperty } from "../../../lib/shared/own-value.ts";

const LIST = new Intl.ListFormat("en-GB");

/** Shows the account's plan and the other available plans. */
export function PlanScreen({ currency }: { currency: string }) {
  const plans = useKindePlans();
  const me = useQuery(api.signIn.me, {});
  const usage = useUsage();
  const credits = useQuery(api.dashboard.planOffers.reminderCredits, {});
  const limits = usePeriodQuery(api.dashboard.planOffers.limits, {}, ({ features }) =>
    Math.min(...features.map(nextChangeMs)),
  );
  const features = useFeatures();
  if (me == null || usage === undefined || limits === undefined) return <Loading what="your plan" rows={6} />;
  const nameOf = (feature: string): string => features.find(({ key }) => key === feature)?.name ?? feature;
  const limited = limitedFeatures(limits.features);
  const shown = new Set([...limited, ...limits.features.filter(({ feature }) => feature === usage.feature)]);
  // An account without a provider has no plan that could set its limit.
  const ownNames = (hasExternalProvider(me) ? limits.ownLimits : [usage.feature]).map(nameOf);
  const capNames = Object.entries(limits.spendingCaps).map(
    ([feature, units]) =>
      `${nameOf(feature)} (${formatFigure(units, featureByKey(features, feature).display)})`,
  );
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
        {ownNames.length === 0 && "Your plan sets your limits. "}
        Upgrades apply immediately, and running jobs keep their holds.
      </ScreenHeader>
      <BillingPermissionNotice action="change the plan" />
      <ClickLimitNotice
        usage={limited.filter(isExhausted).find(({ feature }) => feature === FEATURE_CLICKS)}
        hidesPlans
      />
      {ownNames.length > 0 && (
        <Notice tone="warn" title={`An upgrade does not change your own limit for ${LIST.format(ownNames)}`}>
          An operator has set it for your account, and it applies on every plan. To get a plan’s limit, ask
          for yours to be removed.
        </Notice>
      )}
      {capNames.length > 0 && (
        <Notice
          tone="info"
          title={`An upgrade does not change your spending cap for ${LIST.format(capNames)}`}
        >
          It limits the units that you are charged for in a cycle, on every plan that charges for them.
        </Notice>
      )}
      <Panel id="current" title="Your plan">
        <Figures>
          <Figure name="Plan">{planNameLookup(plans)(planKey)}</Figure>
          <Figure name="Next cycle">
            <span className="text-base">
              <LocalTimestamp ms={usage.cycle.endMs} />
            </span>
          </Figure>
        </Figures>
        {[...shown].map((row) => (
          <div key={row.feature} className="border-t border-line pt-4">
            <Balance usage={row} feature={featureByKey(features, row.feature)} />
          </div>
        ))}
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
              plan={limits.enforcesClickLimits ? plan : { ...plan, clicks: null }}
              isCurrent={plan.key === planKey}
              currency={currency}
              creditUnits={credits && (getOwnProperty(credits, plan.key) ?? 0)}
            />
          ))}
        </ul>
        <p className="text-sm text-muted">
          Plan changes and payments go through the billing provider. If you downgrade below your current
          usage, new jobs are refused{limits.enforcesClickLimits && " or short links pause"} until the next
          cycle.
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
            {tokens === null ? "Unlimited" : <Amount isBare units={tokens} feature={FEATURE_TOKENS} />}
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
