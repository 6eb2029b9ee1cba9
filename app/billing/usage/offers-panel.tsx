"use client";

import type { FunctionReturnType } from "convex/server";
import { type ReactNode, useState } from "react";
import type { api } from "../../../convex/_generated/api";
import { formatMoney } from "../../../lib/billing/money.ts";
import { type FeatureState } from "../../../lib/business/blocks.ts";
import { ownValue } from "../../../lib/shared/own-value.ts";
import { unitName } from "../../../lib/shared/unit-text.ts";
import { packText, planText, unbilledText } from "../../../lib/stripe/offer-text.ts";
import { Button } from "../../components/button.tsx";
import { Panel } from "../../components/panel.tsx";
import { NotRead } from "./not-read.tsx";
import { type Choice, PurchaseDialog } from "./purchase-dialog.tsx";
import { usePortal } from "./use-portal.ts";

type Offers = FunctionReturnType<typeof api.hosted.purchases.offers>;

const AT_CHECKOUT = "You pay on the next page, at Stripe. Nothing is charged before that.";

function choicesOf({ plans, packs, featureNames }: Offers, features: readonly FeatureState[]): Choice[] {
  const unitOf = (feature: string): string => unitName(ownValue(featureNames, feature) ?? feature);
  return [
    ...plans.map((offer): Choice => {
      const { id, plan, estimatedCharge } = offer;
      return {
        id,
        verb: "Upgrade",
        title: `Upgrade to ${plan.name}`,
        name: plan.name,
        description: plan.description,
        ...planText(offer, unitOf),
        payment:
          estimatedCharge === null
            ? AT_CHECKOUT
            : `Your saved payment method is charged now: about ${formatMoney(estimatedCharge, plan.currency)} for the rest of this period. Taxes and discounts can change that amount. ${unbilledText(offer.unbilledUsage, plan.currency) || "Usage is billed separately."}`,
        confirm: estimatedCharge === null ? "Continue to payment" : "Pay and upgrade",
      };
    }),
    ...packs.map(({ id, pack }): Choice => {
      const state = features.find(({ feature }) => feature === pack.feature);
      return {
        id,
        verb: "Buy",
        title: `Buy ${pack.name}`,
        name: pack.name,
        ...packText(pack, unitOf, state),
        payment: AT_CHECKOUT,
        confirm: "Continue to payment",
      };
    }),
  ];
}

/** Upgrades and top-ups, for a link that allows purchases. */
export function OffersPanel({
  token,
  features,
}: {
  token: string;
  features: readonly FeatureState[];
}): ReactNode {
  const read = usePortal<Offers>(token, "offers");
  const [chosen, choose] = useState<{ choice: Choice; key: string }>();
  if (read.kind !== "read") return <NotRead kind={read.kind} what="the upgrades" />;
  const choices = choicesOf(read.value, features);
  return (
    <>
      {choices.length > 0 && (
        <Panel id="offers" title="Upgrades and top-ups">
          <ul className="flex flex-col divide-y divide-line text-sm">
            {choices.map((choice) => (
              <li
                key={choice.id}
                className="flex items-center justify-between gap-4 py-3 first:pt-0 last:pb-0"
              >
                <div className="min-w-0 wrap-anywhere">
                  <p className="font-medium">
                    {choice.name} · {choice.price}
                  </p>
                  {choice.description && <p>{choice.description}</p>}
                  <p className="text-muted">{choice.terms}</p>
                </div>
                <Button
                  aria-label={choice.title}
                  onClick={() => choose({ choice, key: crypto.randomUUID() })}
                >
                  {choice.verb}
                </Button>
              </li>
            ))}
          </ul>
        </Panel>
      )}
      {chosen !== undefined && (
        <PurchaseDialog
          token={token}
          choice={chosen.choice}
          purchaseKey={chosen.key}
          onClose={() => choose(undefined)}
        />
      )}
    </>
  );
}
