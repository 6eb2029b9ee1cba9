"use client";

import { type ReactNode, useState } from "react";
import { formatMoney } from "../../../lib/rules/billing/money.ts";
import { displayOf, formatAmount, formatFigure, type Unit } from "../../../lib/shared/unit-text.ts";
import {
  TOP_UPS_PER_MONTH_MAX,
  termsText,
  type TopUpTrigger,
} from "../../../lib/providers/stripe/auto-top-up.ts";
import type { Pack } from "../../../lib/providers/stripe/packs.ts";
import { CheckboxField } from "../../components/ui/field.tsx";
import { amountText, parseAmount, type ParsedUnits, parseUnits } from "../../components/forms/parse-units.ts";
import { AmountField, UnitsField } from "../../components/forms/units-field.tsx";

/**
 * A pack of prepaid units that can be bought automatically as a top-up. `unit` names the pack's units, such as "tokens"
 * in "500 tokens".
 */
export interface TopUpPack {
  readonly pack: Pack;
  readonly unit: Unit;
}

function wholeNumber(parsed: ParsedUnits, maximum: number): number | null {
  return parsed.kind === "units" && parsed.units >= 1 && parsed.units <= maximum ? parsed.units : null;
}

interface AutoTopUpForm {
  /** Undefined while automatic top-up is off, and null while a field is invalid. */
  readonly value?: TopUpTrigger | null;
  /** The price text to show instead of the price of a single purchase. */
  readonly price?: string;
  readonly fields: ReactNode;
}

/** Returns the form fields and the value for a purchase's `autoTopUp` option. */
export function useAutoTopUp(refill: TopUpPack | undefined): AutoTopUpForm {
  const [isOn, setIsOn] = useState(false);
  const [below, setBelow] = useState(refill ? amountText(Math.ceil(refill.pack.units / 5), refill.unit) : "");
  const [most, setMost] = useState("3");
  if (refill === undefined) return { fields: null };
  const { pack, unit } = refill;
  const parsed = parseAmount(below, unit);
  const range = `Enter ${formatFigure(1, displayOf(unit))} to ${formatAmount(pack.units, unit)}`;
  const [belowUnits, maxPerMonth] = [
    wholeNumber(parsed, pack.units),
    wholeNumber(parseUnits(most), TOP_UPS_PER_MONTH_MAX),
  ];
  const trigger = belowUnits === null || maxPerMonth === null ? null : { belowUnits, maxPerMonth };
  const fields = (
    <>
      <CheckboxField
        label="Buy this pack again automatically"
        checked={isOn}
        onChange={({ target }) => setIsOn(target.checked)}
      />
      {isOn && (
        <div className="grid items-start gap-4 sm:grid-cols-2">
          <AmountField
            unit={unit}
            label="When the balance is below"
            value={below}
            onChange={({ target }) => setBelow(target.value)}
            error={belowUnits === null ? range : undefined}
          />
          <UnitsField
            label="Maximum packs per month"
            value={most}
            onChange={({ target }) => setMost(target.value)}
            error={maxPerMonth === null ? `Enter 1 to ${TOP_UPS_PER_MONTH_MAX}` : undefined}
          />
        </div>
      )}
      {isOn && trigger !== null && (
        <p className="text-sm">
          {termsText({ ...pack, ...trigger }, unit)} It charges the card that you pay with next, and replaces
          any earlier automatic top-up. You can stop it on this page.
        </p>
      )}
    </>
  );
  const price = `${formatMoney(pack.amount, pack.currency)} now, and for each top-up`;
  return isOn ? { value: trigger, price, fields } : { fields };
}
