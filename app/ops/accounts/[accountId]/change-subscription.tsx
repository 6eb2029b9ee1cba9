"use client";

import { useAction } from "convex/react";
import { type ReactNode, useState } from "react";
import { api } from "../../../../convex/_generated/api";
import type { LocalPlan } from "../../../../convex/model/catalog/plans.ts";
import type { HeldAddOn } from "../../../../convex/model/customers/heldAddOns.ts";
import type { SubscriptionChangeResult } from "../../../../convex/model/subscriptions/sales/changeValidators.ts";
import { formatMoney, formatTotal } from "../../../../lib/rules/billing/money.ts";
import { type AddOns, countOf } from "../../../../lib/rules/pricing/add-ons.ts";
import { unbilledUsageWarning } from "../../../../lib/providers/stripe/offer-text.ts";
import { useFeatureUnit } from "../../../components/billing/use-features.ts";
import { refusalMessage } from "../../../components/forms/refusal.ts";
import { CheckboxField, SelectField } from "../../../components/ui/field.tsx";
import { FormDialog, readFormText } from "../../../components/forms/form-dialog.tsx";
import { formatCount, formatInstant } from "../../../components/ui/format.ts";
import { toast } from "../../../components/ui/toast.tsx";
import { useLastDefined } from "../../../components/ui/use-last-defined.ts";
import { WarningList } from "../../warning-list.tsx";
import { hasSeatFee, priceTexts } from "../../product/plan-terms.tsx";
import { usePlanName, usePlans } from "../customer-cells.tsx";
import { changedAddOnKeys, INVALID_COUNT_MESSAGE, readAddOnCounts } from "./add-on-counts.ts";
import { AddOnChanges, AddOnFields } from "./add-on-fields.tsx";
import type { Customer } from "./views.ts";
import { DialogButton } from "./detail.tsx";
import { INVALID_SEATS_MESSAGE, SeatsField, readSeatCount } from "./plan-details.tsx";

type Quote = NonNullable<SubscriptionChangeResult["quote"]>;

interface Previewed {
  /** Only what the operator edited, so that everything else that is scheduled stays. */
  readonly request: { externalId: string; isPartial: true; plan?: string; seats?: number; addOns: AddOns };
  /** The customer at the time of the preview. */
  readonly before: Customer;
  readonly result: SubscriptionChangeResult;
  /**
   * The preview of the same change with `correctFee: true`, or the reason why that request would be refused. Null if
   * there is no fee to correct.
   */
  readonly corrected: SubscriptionChangeResult | string | null;
}

interface Props {
  readonly customer: Customer;
  readonly held: readonly HeldAddOn[];
  readonly plan: LocalPlan;
  readonly ownPrices: readonly string[];
}

/** Changes a subscriber's plan, seats or add-ons, after the operator has confirmed the quote. */
export function ChangeSubscription(
  props: Props & { label: string; owesHigherFee: boolean; moveAtMs: number | undefined },
): ReactNode {
  const { customer, plan } = props;
  const change = useAction(api.dashboard.customer.changeSubscription);
  const planName = usePlanName();
  const [pending, setPending] = useState<Previewed>();
  const shown = useLastDefined(pending);

  async function preview(form: FormData): Promise<string | null> {
    const seats = form.has("seats") ? readSeatCount(form) : 1;
    if (seats === null) return INVALID_SEATS_MESSAGE;
    const counts = readAddOnCounts(form);
    if (counts === null) return INVALID_COUNT_MESSAGE;
    const key = readFormText(form, "plan");
    const edited = changedAddOnKeys(customer.addOns, counts);
    const request = {
      externalId: customer.externalId,
      isPartial: true,
      plan: key === plan.key ? undefined : key,
      seats: form.has("seats") && seats !== customer.seats ? seats : undefined,
      addOns: Object.fromEntries(edited.map((each) => [each, countOf(counts, each)])),
    } as const;
    const isSame = (request.plan ?? request.seats ?? edited[0]) === undefined;
    if (isSame && !props.owesHigherFee)
      return `Change the plan, the seats or a count.${customer.nextPlan ? " To undo what is scheduled, close this dialog and choose Cancel change." : ""}`;
    const result = await change({ ...request, dryRun: true });
    const mayCorrect = isSame || typeof result.quote?.startsAt === "string";
    const corrected = mayCorrect
      ? await change({ ...request, correctFee: true, dryRun: true }).catch(refusalMessage)
      : null;
    setPending({ request, before: customer, result, corrected });
    return null;
  }

  async function confirm({ request, result }: Previewed, correctFee: boolean): Promise<string | null> {
    const maxCharge = result.quote?.estimatedCharge ?? undefined;
    const changed = await change({ ...request, correctFee, maxCharge });
    if (changed.paymentUrl !== null)
      return `The payment did not succeed. The change applies once the customer pays ${changed.paymentUrl}`;
    toast.done(changed.quote?.startsAt ? "Change scheduled" : "Subscription changed");
    return null;
  }

  return (
    <>
      <DialogButton label={props.label}>
        {(dialog) => (
          <FormDialog
            {...dialog}
            record={customer}
            title="Change the subscription"
            submitLabel="Preview"
            submit={preview}
          >
            <ChangeFields {...props} />
          </FormDialog>
        )}
      </DialogButton>
      {shown !== undefined && (
        <FormDialog
          title={titleOf(shown, planName)}
          submitLabel="Confirm"
          record={customer}
          isOpen={pending !== undefined}
          onClose={() => setPending(undefined)}
          submit={(form) => confirm(shown, form.has("correctFee"))}
        >
          <AddOnChanges
            before={shown.before.addOns}
            after={{ ...shown.before.addOns, ...shown.request.addOns }}
          />
          <Effects {...shown} />
          {props.moveAtMs !== undefined && shown.request.plan === undefined && (
            <p className="text-sm text-warn">
              A price move stays scheduled for {formatInstant(props.moveAtMs)}. See “Next prices”.
            </p>
          )}
        </FormDialog>
      )}
    </>
  );
}

function titleOf({ request, before, result }: Previewed, planName: (key: string | null) => string): string {
  if ((request.plan ?? request.seats) === undefined && Object.keys(request.addOns).length > 0)
    return "Change the add-ons?";
  const { plan, seats } = result.quote ?? before;
  return `Change to ${planName(plan)} with ${formatCount(seats, "seat")}?`;
}

function Effects({ result, corrected }: Previewed): ReactNode {
  const planName = usePlanName();
  const [isMistake, setIsMistake] = useState(false);
  const shown = (isMistake && corrected) || result;
  const [money, ...notes] =
    typeof shown === "string" || !shown.quote ? [] : quoteTexts(shown.quote, planName);
  return (
    <>
      {corrected !== null && (
        <CheckboxField
          name="correctFee"
          label="The higher fee was a mistake: correct it now"
          checked={isMistake}
          onChange={({ target }) => setIsMistake(target.checked)}
        />
      )}
      <div role="status" className="flex flex-col gap-2 text-sm">
        {money !== undefined && <p className="font-medium">{money}</p>}
        {isMistake && money !== undefined && (
          <p>
            The correction goes back to the last increase or, without one, to the start of the paid period.
          </p>
        )}
        {notes.map((text) => (
          <p key={text}>{text}</p>
        ))}
        {typeof shown === "string" ? (
          <p className="wrap-anywhere text-warn">{shown}</p>
        ) : (
          <WarningList warnings={shown.warnings} />
        )}
      </div>
    </>
  );
}

/** Describes a quote in sentences, starting with what Stripe charges or credits now. */
function quoteTexts(quote: Quote, planName: (key: string) => string): string[] {
  const { currency, estimatedCharge, estimatedCredit, startsAt, renewal } = quote;
  const [isCharge, isCredit] = [estimatedCharge, estimatedCredit].map(
    (each) => each === null || Number(each) > 0,
  );
  const about = (amount: string | null): string =>
    amount === null ? "the prorated difference" : `about ${formatMoney(amount, currency)}`;
  const feeOf = (monthly: string | null, yearly: string | undefined): string =>
    monthly === null
      ? "an amount that only Stripe knows"
      : `${formatTotal(yearly ?? monthly, currency)} a ${yearly ? "year" : "month"}`;
  const before = feeOf(quote.previousMonthlyAmount, quote.previousYearlyAmount);
  const after = feeOf(quote.monthlyAmount, quote.yearlyAmount);
  const next = renewal && feeOf(renewal.monthlyAmount, renewal.yearlyAmount);
  return [
    isCharge && `Stripe charges the customer ${about(estimatedCharge)} now, before taxes and discounts.`,
    isCredit && `Stripe credits the customer ${about(estimatedCredit)} now, before taxes and discounts.`,
    !isCharge && !isCredit && "Stripe charges nothing now.",
    `The fee is ${after}, starting ${startsAt === null ? "now" : `on ${formatInstant(Date.parse(startsAt))}`}.${before === after ? "" : ` It was ${before}.`}`,
    renewal === null
      ? "The subscription still ends, and does not renew."
      : next !== after &&
        `It renews on ${planName(renewal.plan)} with ${formatCount(renewal.seats, "seat")}, for ${next}.`,
    unbilledUsageWarning(quote.unbilledUsage, currency),
    Number(quote.pendingItems) !== 0 &&
      `Stripe may add waiting adjustments and corrections of ${formatMoney(quote.pendingItems, currency)} to the same invoice.`,
    isCredit &&
      "The credit pays the customer's next invoices. To return it to the card instead, refund the payment in Stripe, and remove the same amount from the customer's credit balance there.",
  ].flatMap((text) => text || []);
}

function ChangeFields({ customer, held, plan: current, ownPrices }: Props): ReactNode {
  const unitName = useFeatureUnit();
  const [key, setKey] = useState(current.key);
  const plans = (usePlans() ?? [current]).filter(
    (plan) =>
      plan.key === current.key ||
      (plan.currency === current.currency && (plan.stripePriceIds ?? []).length > 0),
  );
  const chosen = plans.find((plan) => plan.key === key);
  return (
    <>
      <SelectField
        label="Plan"
        name="plan"
        value={key}
        onChange={({ target }) => setKey(target.value)}
        hint={chosen && (key === current.key ? ownPrices : priceTexts(chosen, unitName)).join(" · ")}
      >
        {plans.map((plan) => (
          <option key={plan.key} value={plan.key}>
            {plan.name}
          </option>
        ))}
      </SelectField>
      {chosen && hasSeatFee(chosen) && <SeatsField seats={customer.seats} />}
      <AddOnFields {...{ customer, held }} plan={chosen} />
      <p className="text-sm text-muted">Nothing changes until you confirm the amounts in the next step.</p>
    </>
  );
}
