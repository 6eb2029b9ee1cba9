"use client";

import { useAction, useMutation } from "convex/react";
import type { FunctionReturnType } from "convex/server";
import { type FormEvent, type ReactNode, useState } from "react";
import { api } from "../../../../convex/_generated/api";
import { FEATURE_CLICKS, FEATURE_TOKENS } from "../../../../lib/rules/billing/features.ts";
import { PROVIDERS } from "../../../../lib/rules/billing/provider.ts";
import { SETTLE_NOTE_LENGTH_MAX } from "../../../../lib/rules/gate/overdue.ts";
import { JOBS_PER_MINUTE_MAX } from "../../../../lib/rules/gate/rate.ts";
import { getOwnProperty } from "../../../../lib/shared/own-value.ts";
import { displayOf, formatFigure, type Unit } from "../../../../lib/shared/unit-text.ts";
import { UNITS_MAX } from "../../../../lib/shared/units.ts";
import { ActionButton } from "../../../components/forms/action-button.tsx";
import { amountText, parseAmount, unitsOrNaN } from "../../../components/forms/parse-units.ts";
import { AmountField } from "../../../components/forms/units-field.tsx";
import { useRequest } from "../../../components/forms/use-request.ts";
import { Button } from "../../../components/ui/button.tsx";
import { FormError, SelectField, TextField } from "../../../components/ui/field.tsx";
import { formatUnits } from "../../../components/ui/format.ts";
import { isExhausted, limitedFeatures } from "../../../components/billing/limited-features.ts";
import { Panel } from "../../../components/ui/panel.tsx";
import { toast } from "../../../components/ui/toast.tsx";
import { useSoldFeature } from "../customer-cells.tsx";
import type { AccountView, CustomerDetailsView } from "./views.ts";
import { useFeatures, useFeatureUnit } from "../../../components/billing/use-features.ts";
import { CLICK_LIMIT_HINT } from "../../../components/billing/click-limit.ts";
import { useIsFeatureOffered } from "../../../components/billing/standalone.tsx";

interface LimitProps {
  readonly account: AccountView;
  readonly details: CustomerDetailsView;
  readonly rows: FunctionReturnType<typeof api.usage.ofAccount>;
}

/** A customer's limit and job rate. Changes are written to the audit log. */
export function LimitAndRatePanel(props: LimitProps) {
  const { account } = props;
  const isAtProvider = PROVIDERS[account.provider].isExternal;
  return (
    <Panel id="acts" title="Limit and rate">
      <ul className="flex flex-col divide-y divide-line">
        {(isAtProvider || account.externalId === null) && <ReadLimit account={account} />}
        {isAtProvider && <CheckPlan account={account} />}
        {!isAtProvider && <SetLimit {...props} />}
        <SetRate account={account} />
      </ul>
    </Panel>
  );
}

function ActionRow({ title, about, children }: { title: string; about: string; children: ReactNode }) {
  return (
    <li className="flex flex-wrap items-center justify-between gap-x-6 gap-y-3 py-4 first:pt-0 last:pb-0">
      <div className="flex min-w-0 flex-1 basis-72 flex-col gap-0.5 text-sm">
        <h3 className="font-medium">{title}</h3>
        <p className="text-muted">{about}</p>
      </div>
      {children}
    </li>
  );
}

export function SettleOverduePayment({ account: { id } }: { account: AccountView }) {
  const settle = useMutation(api.overdue.settle);
  const [note, setNote] = useState("");
  const { isBusy, error, send } = useRequest();
  async function onSettle(event: FormEvent) {
    event.preventDefault();
    await send(async () =>
      (await settle({ accountId: id, note })).kind === "settled"
        ? toast.done("Overdue status cleared")
        : NOT_FOUND,
    );
  }

  return (
    <Panel
      id="settle"
      title="Settle overdue invoice"
      about="Forgives all overdue invoices in Holdfast only, for example after the customer has paid another way. The reason is saved in the audit log."
    >
      <form onSubmit={(event) => void onSettle(event)} className="flex items-end gap-2">
        <TextField
          hideLabel
          label="Settlement reason"
          placeholder="Reason"
          maxLength={SETTLE_NOTE_LENGTH_MAX}
          value={note}
          onChange={(event) => setNote(event.target.value)}
          className="w-52"
        />
        <Button type="submit" isBusy={isBusy} disabled={note.trim() === ""}>
          Settle
        </Button>
      </form>
      <FormError error={error} />
    </Panel>
  );
}

function ReadLimit({ account: { id } }: { account: AccountView }) {
  const readLimit = useAction(api.dashboard.customerUsage.readLimit);
  async function onRead() {
    const { kind } = await readLimit({ accountId: id });
    if (kind === "refreshed") return toast.done("Limit refreshed");
    return kind === "not_found" ? NOT_FOUND : "The provider did not respond, or a refresh is in progress.";
  }

  return (
    <ActionRow title="Refresh limit" about="Fetch the current limit without waiting for the next job.">
      <ActionButton size="sm" run={onRead} failure="Could not refresh the limit">
        Refresh
      </ActionButton>
    </ActionRow>
  );
}

/** The message for an account that was removed while the screen was open. */
const NOT_FOUND = "Account not found.";

const OUTCOMES = {
  same: "The plan matches the provider",
  sighted: "Drift detected. It will be rechecked in five minutes",
  waiting: "Drift is awaiting an event or a second check",
  repaired: "The plan was repaired",
  skipped: "This account has no billing provider",
  unclear: "The provider returned inconsistent data. Try again later",
  moved: "The provider's customer ID changed. The plan will be checked in five minutes",
  gone: "Customer not found at the provider",
  failed: "The request to the provider failed",
} as const;
const NOT_COMPARED: ReadonlySet<keyof typeof OUTCOMES> = new Set(["skipped", "unclear", "gone", "failed"]);

function CheckPlan({ account: { id } }: { account: AccountView }) {
  const check = useAction(api.drift.check);
  async function onCheck() {
    const result = await check({ accountId: id });
    const outcome = result.kind === "ran" ? result.accounts[0] : undefined;
    if (outcome === undefined) return NOT_FOUND;
    const notify = NOT_COMPARED.has(outcome.outcome) ? toast.failed : toast.done;
    return notify(OUTCOMES[outcome.outcome], outcome.error ?? undefined);
  }

  return (
    <ActionRow
      title="Compare the plan with Kinde"
      about="Compare the plan and agreements with the provider to detect missed webhooks."
    >
      <ActionButton size="sm" run={onCheck} failure="Could not check the plan">
        Compare
      </ActionButton>
    </ActionRow>
  );
}

function SetLimit({ account: { id, limit: tokenLimit }, details: { customer, plan }, rows }: LimitProps) {
  const update = useMutation(api.dashboard.customer.update);
  const setLimit = useMutation(api.accounts.setLimit);
  const readLimit = useAction(api.dashboard.customerUsage.readLimit);
  const limited = limitedFeatures(rows);
  const sold = useSoldFeature();
  const usual = (limited.find(isExhausted) ?? limited.find((row) => row.feature !== FEATURE_CLICKS))?.feature;
  const [chosen, setFeature] = useState(usual);
  const feature = chosen ?? sold;
  const isOffered = useIsFeatureOffered([feature, ...limited.map((row) => row.feature)]);
  const options = useFeatures().filter(({ key }) => isOffered(key));
  const unit = useFeatureUnit()(feature);
  const isClicks = feature === FEATURE_CLICKS;
  const limit = feature === FEATURE_TOKENS ? tokenLimit : rows.find((row) => row.feature === feature)?.limit;
  // Show the configured limit in the field if there is one. The effective limit can differ, because it also depends on
  // rollover and overage.
  const setting = getOwnProperty({ ...plan?.limits, ...customer?.limits }, feature);
  const overageUnits = getOwnProperty({ ...plan?.maxOverage, ...customer?.maxOverage }, feature);
  const name = options.find(({ key }) => key === feature)?.name ?? feature;
  const overageNote =
    overageUnits === undefined ? undefined : "A higher limit adds no room beyond the maximum overage.";
  const effect = isClicks
    ? CLICK_LIMIT_HINT
    : (overageNote ?? "Applies to new jobs and does not change existing usage or holds.");
  return (
    <>
      <NumberSetting
        title="Set limit"
        about={`Overrides the plan for this customer. ${effect}`}
        label="Limit per cycle"
        unit={unit}
        now={setting === undefined ? (limit?.limitUnits ?? null) : setting}
        maximum={Number.MAX_SAFE_INTEGER}
        onSave={async (limitUnits) => {
          const { kind } = await setLimit({ accountId: id, feature, limitUnits });
          if (kind !== "set") {
            toast.failed("Not saved", NOT_FOUND);
            return;
          }
          toast.done(`Limit set to ${formatFigure(limitUnits, displayOf(unit))}`, overageNote);
          // Read the token limit now if it is not cached yet. Otherwise the cache would stay empty until the account's
          // first job.
          if (feature === FEATURE_TOKENS && tokenLimit === null)
            await readLimit({ accountId: id }).catch(() => toast.failed("Could not refresh the limit"));
        }}
      >
        <SelectField
          hideLabel
          label="Feature to limit"
          className="w-36"
          value={feature}
          onChange={(event) => setFeature(event.target.value)}
        >
          {options.map(({ key, name }) => (
            <option key={key} value={key}>
              {name}
            </option>
          ))}
        </SelectField>
      </NumberSetting>
      {(overageUnits !== undefined || (isClicks && customer !== null)) && (
        <NumberSetting
          key={feature}
          title="Set maximum overage"
          about={
            isClicks
              ? "A spending cap. On a plan that charges for clicks, short links pause after this many, including the free tiers."
              : `Usage of ${name} stops this far past the included amount, or at the limit if that is lower.`
          }
          label="Maximum overage"
          unit={unit}
          now={overageUnits ?? null}
          maximum={UNITS_MAX}
          onSave={async (units) => {
            await update({ accountId: id, maxOverage: { ...customer?.maxOverage, [feature]: units } });
            toast.done(`Maximum overage set to ${formatFigure(units, displayOf(unit))}`);
          }}
        />
      )}
    </>
  );
}

function SetRate({ account: { id, jobsPerMinute } }: { account: AccountView }) {
  const setRate = useMutation(api.accounts.setRate);
  return (
    <NumberSetting
      title="Set job rate"
      about="Maximum new jobs per minute. Enter 0 to block new jobs."
      label="Jobs per minute"
      unit=""
      now={jobsPerMinute}
      maximum={JOBS_PER_MINUTE_MAX}
      onSave={async (rate) => {
        const { kind } = await setRate({ accountId: id, jobsPerMinute: rate });
        if (kind === "set")
          toast.done(rate === 0 ? "New jobs are blocked" : `Job rate set to ${formatUnits(rate)} per minute`);
        else toast.failed("Not saved", NOT_FOUND);
      }}
    />
  );
}

function NumberSetting(props: {
  title: string;
  about: string;
  label: string;
  unit: Unit;
  now: number | null;
  maximum: number;
  onSave: (value: number) => Promise<void>;
  children?: ReactNode;
}) {
  // Null until the user types. Until then, the field shows the stored value and follows other operators' changes.
  const [typed, setTyped] = useState<string | null>(null);
  const text = typed ?? amountText(props.now, props.unit);
  const { isBusy, error, send } = useRequest();
  const value = unitsOrNaN(parseAmount(text, props.unit));
  const isValid = value <= props.maximum;

  async function onSubmit(event: FormEvent) {
    event.preventDefault();
    if (isValid) await send(() => props.onSave(value), { onDone: () => setTyped(null) });
  }

  return (
    <ActionRow title={props.title} about={props.about}>
      <form onSubmit={(event) => void onSubmit(event)} className="flex flex-wrap items-start gap-2">
        {props.children}
        <AmountField
          hideLabel
          label={props.label}
          unit={props.unit}
          value={text}
          onChange={(event) => setTyped(event.target.value)}
          error={
            value > props.maximum
              ? `Enter at most ${formatFigure(props.maximum, displayOf(props.unit))}.`
              : (error ?? undefined)
          }
          className="w-44"
        />
        <Button type="submit" isBusy={isBusy} disabled={!isValid || value === props.now}>
          Set
        </Button>
      </form>
    </ActionRow>
  );
}
