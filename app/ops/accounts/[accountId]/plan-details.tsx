"use client";

import { useMutation } from "convex/react";
import { type ReactNode, useState } from "react";
import { api } from "../../../../convex/_generated/api";
import { hasSameAddOns, isBilledAlike } from "../../../../lib/rules/pricing/add-ons.ts";
import { SEATS_MAX } from "../../../../lib/rules/pricing/seats.ts";
import { countedName } from "../../../components/billing/add-on-text.ts";
import { seatsText } from "../../../components/billing/members.tsx";
import { useFeatureUnit } from "../../../components/billing/use-features.ts";
import { ActionButton } from "../../../components/forms/action-button.tsx";
import { Button } from "../../../components/ui/button.tsx";
import { SelectField, TextField } from "../../../components/ui/field.tsx";
import { FormDialog, readFormText } from "../../../components/forms/form-dialog.tsx";
import { formatCount, formatInstant, formatUnits } from "../../../components/ui/format.ts";
import { parseUnitsOrNaN } from "../../../components/forms/parse-units.ts";
import { LocalTimestamp } from "../../../components/ui/time.tsx";
import { toast } from "../../../components/ui/toast.tsx";
import { UnitsField } from "../../../components/forms/units-field.tsx";
import { currentServerTimeMs } from "../../../components/ui/use-now.ts";
import { describePlanChange } from "../../product/waiting-edits.tsx";
import { ChangePlanDialog } from "../change-plan.tsx";
import { useAddOns, usePlanName, usePlans } from "../customer-cells.tsx";
import { usePlanChange } from "../use-plan-change.tsx";
import { INVALID_COUNT_MESSAGE, nextPlanWithCounts, readAddOnCounts } from "./add-on-counts.ts";
import { AddOnChanges, AddOnFields, AddOnsDetail } from "./add-on-fields.tsx";
import type { AccountView, Customer, CustomerDetailsView } from "./views.ts";
import { CustomerDetailItem, DialogButton } from "./detail.tsx";

/** The plan, next plan, seats and add-ons of a customer without a Stripe subscription. */
export function PlanDetails({
  account,
  customer,
  details,
}: {
  details: CustomerDetailsView;
  account: AccountView;
  customer: Customer;
}): ReactNode {
  const update = useMutation(api.dashboard.customer.update);
  const { request, confirmation } = usePlanChange(customer);
  const planName = usePlanName();
  const [isChanging, setIsChanging] = useState(false);
  const { accountId, plan, nextPlan, termEndMs } = customer;
  const { owesHigherFee, canUndo, addOns: held } = details;
  const [plans = [], listedAddOns = []] = [usePlans(), useAddOns()];

  async function schedule(form: FormData): Promise<string | null> {
    const day = readFormText(form, "day");
    // Reject a past date, because the API would apply the change immediately.
    if (day !== "" && !(Date.parse(day) > currentServerTimeMs())) return "Choose a date after today, in UTC.";
    const at = day === "" ? (termEndMs === undefined ? "cycle_end" : "term_end") : `${day}T00:00:00Z`;
    const seats = readSeatCount(form);
    if (seats === null) return INVALID_SEATS_MESSAGE;
    const addOns = readAddOnCounts(form);
    if (addOns === null) return INVALID_COUNT_MESSAGE;
    const next = {
      plan: readFormText(form, "plan") || null,
      at,
      ...(seats !== customer.seats && { seats }),
      ...(!hasSameAddOns(addOns, customer.addOns) && { addOns }),
    };
    if (next.plan === plan && next.seats === undefined && next.addOns === undefined)
      return "Choose another plan or other seats or add-ons.";
    await update({ accountId, nextPlan: next });
    toast.done("Plan change scheduled");
    return null;
  }

  async function saveSeats(form: FormData): Promise<string | null> {
    const seats = readSeatCount(form);
    if (seats === null) return INVALID_SEATS_MESSAGE;
    return await request({
      change: { accountId, seats },
      question: `Change to ${formatCount(seats, "seat")}?`,
      done: "Seats saved",
    });
  }

  async function previewAddOns(form: FormData): Promise<string | null> {
    const addOns = readAddOnCounts(form);
    if (addOns === null) return INVALID_COUNT_MESSAGE;
    if (hasSameAddOns(addOns, customer.addOns)) return "Change the count of an add-on.";
    const next = plans.find(({ key }) => key === nextPlan?.plan);
    const fitsNextPlan = (key: string): boolean =>
      isBilledAlike(
        next,
        listedAddOns.find((each) => each.key === key),
      );
    return await request({
      change: { accountId, addOns, nextPlan: nextPlanWithCounts(customer, addOns, fitsNextPlan) },
      question: "Change the add-ons?",
      summary: <AddOnChanges before={customer.addOns} after={addOns} />,
      done: "Add-ons saved",
    });
  }

  const correct = (
    option: { correct: true } | { correctFee: true },
    question: string,
  ): Promise<string | null> =>
    request({ change: { accountId, ...option }, question, done: "Customer corrected" });

  return (
    <>
      <CustomerDetailItem
        name="Plan"
        actions={
          <>
            <Button size="sm" onClick={() => setIsChanging(true)}>
              Change plan
            </Button>
            {canUndo && (
              <ActionButton
                size="sm"
                failure="Not corrected"
                run={() => correct({ correct: true }, "Undo the latest change?")}
              >
                Undo change
              </ActionButton>
            )}
            {owesHigherFee && (
              <ActionButton
                size="sm"
                failure="Not corrected"
                run={() => correct({ correctFee: true }, "Correct this cycle's fee?")}
              >
                Correct fee
              </ActionButton>
            )}
            {confirmation}
            <ChangePlanDialog
              customer={isChanging ? { ...account, planKey: plan, hasAddOns: held.length > 0 } : undefined}
              record={customer}
              onClose={() => setIsChanging(false)}
            />
          </>
        }
      >
        {planName(plan)}
      </CustomerDetailItem>
      <TermEndDetail {...customer} />
      <NextPlan details={details} customer={customer} cancel={() => update({ accountId, nextPlan: null })}>
        {nextPlan === null && (
          <DialogButton label="Schedule change">
            {(dialog) => (
              <FormDialog
                {...dialog}
                record={customer}
                title="Schedule a plan change"
                submitLabel="Schedule"
                submit={schedule}
              >
                <ScheduleFields customer={customer} held={held} cycleEndMs={account.cycle.endMs} />
              </FormDialog>
            )}
          </DialogButton>
        )}
      </NextPlan>
      <CustomerDetailItem
        name="Seats"
        actions={
          <DialogButton label="Edit seats">
            {(dialog) => (
              <FormDialog {...dialog} record={customer} title="Edit seats" submit={saveSeats}>
                <SeatsField
                  seats={customer.seats}
                  hint={`On a plan with a fee per seat, added seats are prorated. ${termEndMs === undefined ? "Removed seats are owed until the cycle ends." : "To remove seats, schedule a change for the end of the year."}`}
                />
              </FormDialog>
            )}
          </DialogButton>
        }
      >
        {details.members.length > 0
          ? seatsText(customer.seats, details.members)
          : formatUnits(customer.seats)}
      </CustomerDetailItem>
      <AddOnsDetail
        {...{ customer, held, plan: details.plan }}
        actions={
          <DialogButton label="Edit add-ons">
            {(dialog) => (
              <FormDialog
                {...dialog}
                record={customer}
                title="Edit add-ons"
                submitLabel="Preview"
                submit={previewAddOns}
              >
                <AddOnFields {...{ customer, held, plan: details.plan }} />
                <p className="text-sm text-muted">
                  Added ones are prorated.{" "}
                  {termEndMs === undefined
                    ? "Removed ones are owed until the cycle ends."
                    : "To remove one, schedule a change for the end of the year."}
                  {nextPlan !== null && " An edited count also replaces its scheduled one."}
                </p>
              </FormDialog>
            )}
          </DialogButton>
        }
      />
    </>
  );
}

const END_NAMES = { trial: "Trial ends", free_time: "Free time ends", billed: "Year ends" } as const;

/** When the trial, the free time or the paid year ends. */
export function TermEndDetail({
  termEndMs,
  subscription,
}: Pick<Customer, "termEndMs" | "subscription">): ReactNode {
  const { phase = "billed", periodEndMs } = subscription ?? {};
  const endMs = phase === "billed" ? termEndMs : periodEndMs;
  if (endMs === undefined) return null;
  return (
    <CustomerDetailItem name={END_NAMES[phase]}>
      <LocalTimestamp ms={endMs} />
    </CustomerDetailItem>
  );
}

function ScheduleFields({
  customer,
  held,
  cycleEndMs,
}: {
  customer: Customer;
  held: CustomerDetailsView["addOns"];
  cycleEndMs: number;
}): ReactNode {
  const { plan: current, seats, termEndMs } = customer;
  const plans = usePlans() ?? [];
  const currency = plans.find(({ key }) => key === current)?.currency;
  const others = plans.filter(({ key }) => key !== current);
  const [chosen = others[0]?.key ?? "", setChosen] = useState<string>();
  return (
    <>
      <SelectField
        label="Next plan"
        name="plan"
        required={current === null}
        value={chosen}
        onChange={({ target }) => setChosen(target.value)}
      >
        {others.map((plan) => (
          <option key={plan.key} value={plan.key}>
            {plan.name}
            {currency !== undefined && (plan.currency ?? currency) !== currency && ` (in ${plan.currency})`}
          </option>
        ))}
        {current !== null && <option value="">No plan</option>}
        {current !== null && <option value={current}>The current plan, with other seats or add-ons</option>}
      </SelectField>
      <SeatsField seats={seats} />
      <AddOnFields {...{ customer, held }} plan={plans.find(({ key }) => key === chosen)} />
      {termEndMs === undefined ? (
        <TextField
          label="Starts on"
          name="day"
          type="date"
          max="9999-12-30"
          hint={`Optional, at midnight UTC. By default the plan changes when this cycle ends, on ${formatInstant(cycleEndMs)}.`}
        />
      ) : (
        <p className="text-sm text-muted">
          The change applies when the paid year ends, on {formatInstant(termEndMs)}.
        </p>
      )}
    </>
  );
}

/** Shows the scheduled plan change. `children` are additional buttons. */
export function NextPlan(props: {
  details: CustomerDetailsView;
  customer: Customer;
  cancel: () => Promise<unknown>;
  children: ReactNode;
}): ReactNode {
  const { plan, nextPlan, addOns } = props.customer;
  const planName = usePlanName();
  const { plan: inForce, planEditAtMs = Infinity } = props.details;
  const listed = usePlans()?.find(({ key }) => key === plan);
  const unitOf = useFeatureUnit();
  const isLeaving = nextPlan !== null && nextPlan.plan !== plan && Date.parse(nextPlan.at) <= planEditAtMs;
  const edit =
    inForce &&
    listed &&
    planEditAtMs < Infinity &&
    !isLeaving &&
    describePlanChange(inForce, listed, unitOf, props.customer.subscription !== undefined);
  const nextAddOns = Object.entries(nextPlan?.addOns ?? {}).map(([key, count]) =>
    countedName(planName(key), count),
  );
  async function submit(): Promise<null> {
    await props.cancel();
    toast.done("Scheduled change canceled");
    return null;
  }
  const cancel = nextPlan !== null && (
    <DialogButton label="Cancel change">
      {(dialog) => (
        <FormDialog
          {...dialog}
          title="Cancel the scheduled change?"
          submitLabel="Keep current plan"
          closeLabel="Close"
          submit={submit}
        >
          <p className="text-sm text-muted">The customer keeps its plan: {planName(plan)}.</p>
        </FormDialog>
      )}
    </DialogButton>
  );
  return (
    <CustomerDetailItem
      name="Next plan"
      actions={
        <>
          {cancel}
          {props.children}
        </>
      }
    >
      {edit && (
        <span className="block">
          {planName(plan)} changes {edit} on <LocalTimestamp ms={planEditAtMs} />
        </span>
      )}
      {nextPlan === null ? (
        !edit && "No change scheduled"
      ) : (
        <>
          {planName(nextPlan.plan)}
          {nextPlan.seats !== undefined && `, ${formatCount(nextPlan.seats, "seat")}`}
          {!hasSameAddOns(nextPlan.addOns ?? addOns, addOns) &&
            ` with ${nextAddOns.join(", ") || "no add-ons"}`}
          , from <LocalTimestamp ms={Date.parse(nextPlan.at)} />
        </>
      )}
    </CustomerDetailItem>
  );
}

export const INVALID_SEATS_MESSAGE = `Enter a number of seats from 1 to ${formatUnits(SEATS_MAX)}.`;

/** Reads the number of seats from a form. Returns null if it is invalid. */
export function readSeatCount(form: FormData): number | null {
  const seats = parseUnitsOrNaN(readFormText(form, "seats"));
  return seats >= 1 && seats <= SEATS_MAX ? seats : null;
}

export function SeatsField({ seats, hint }: { seats: number; hint?: string }): ReactNode {
  const [text, setText] = useState(String(seats));
  return (
    <UnitsField
      label="Seats"
      name="seats"
      hint={hint}
      value={text}
      onChange={({ target }) => setText(target.value)}
    />
  );
}
