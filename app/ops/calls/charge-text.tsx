import type { ReactNode } from "react";
import type { Call } from "../../../convex/model/statements/callLog.ts";
import { formatMoney } from "../../../lib/rules/billing/money.ts";

const CHARGE_NAMES: Readonly<Record<Exclude<Call["charge"]["kind"], "amount">, string>> = {
  pending: "Pending",
  none: "No charge",
  included: "Included",
  prepaid: "Prepaid",
  refunded: "Refunded",
  tiered: "On the statement",
  unpriced: "Not known",
};

export function chargeText({ charge }: Pick<Call, "charge">): ReactNode {
  if (charge.kind === "amount") return formatMoney(charge.amount, charge.currency);
  return <span className="text-muted">{CHARGE_NAMES[charge.kind]}</span>;
}
