"use client";

import { useQuery } from "convex/react";
import { Play } from "lucide-react";
import { useState } from "react";
import { api } from "../../../convex/_generated/api";
import { FEATURE_TOKENS } from "../../../lib/rules/billing/features.ts";
import { parseRequest } from "../../../lib/rules/gate/request.ts";
import { useFeatureUnit } from "../../components/billing/use-features.ts";
import { Button } from "../../components/ui/button.tsx";
import { SelectField, TextField } from "../../components/ui/field.tsx";
import { toFormErrors } from "../../components/forms/form-errors.ts";
import { Panel } from "../../components/ui/panel.tsx";
import { nextChangeMs } from "../../components/billing/usage-totals.ts";
import { useUsage } from "../../components/usage/use-usage.ts";
import { JobIdempotencyKeys } from "./job-keys.ts";
import { AdmissionPreview } from "./preview.tsx";
import { HoldSuggestion } from "./suggestion.tsx";
import { type JobStartOutcome, StartOutcome } from "./start-outcome.tsx";
import { type AdmissionArgs, useAdmission } from "./use-admission.ts";
import { amountText, parseAmount, parseUnitsOrNaN, unitsOrNaN } from "../../components/forms/parse-units.ts";
import { AmountField, UnitsField } from "../../components/forms/units-field.tsx";

const SIMULATED = "This worker is simulated and calls no model, but its tokens are billed like any others.";
const CONNECT_MODEL = "To run real prompts, set HOLDFAST_MODEL_URL and HOLDFAST_MODEL.";
const AT_ONCE = 5;
/**
 * The form's defaults. Five jobs of 3,000 would hold 15,000 tokens, and the free plan allows 10,000, so three jobs
 * start and two are refused.
 */
const DEFAULTS = {
  kind: "report",

  steps: "10",
  stepMs: "1000",
  leaseMs: "10000",
};
/** The form's labels, keyed by the field paths in the gate's validation errors. */
const LABELS = {
  kind: "Kind",
  units: "Tokens to hold",
  leaseMs: "Lease",
  "runner.steps": "Steps",
  "runner.stepUnits": "Tokens per step",
  "runner.stepMs": "Step interval",
};
const LEASES = [
  { ms: 10_000, name: "10 s" },
  { ms: 30_000, name: "30 s" },
  { ms: 120_000, name: "2 min" },
];
const PACES = [
  { ms: 500, name: "every 0.5 s" },
  { ms: 1000, name: "every second" },
  { ms: 3000, name: "every 3 s" },
  { ms: 5000, name: "every 5 s" },
];

/** A form that starts jobs on the built-in simulated worker. */
export function StartJobs({ showsModelHint }: { showsModelHint: boolean }) {
  const { admit } = useAdmission();
  const estimates = useQuery(api.gate.estimates, {});
  const usage = useUsage();
  const unit = useFeatureUnit()(FEATURE_TOKENS);
  const [form, setForm] = useState({
    ...DEFAULTS,
    units: amountText(3_000, unit),
    stepUnits: amountText(100, unit),
  });
  const [isChecked, setIsChecked] = useState(false);
  const [starting, setStarting] = useState(0);
  const [outcomes, setOutcomes] = useState<readonly JobStartOutcome[]>([]);
  const [sentForm, setSentForm] = useState(form);
  const [keys] = useState(() => new JobIdempotencyKeys(() => `screen-${crypto.randomUUID().slice(0, 8)}`));

  const set = (name: keyof typeof form) => (event: { target: { value: string } }) =>
    setForm({ ...form, [name]: event.target.value });
  const kind = form.kind.trim() === "" ? "default" : form.kind.trim();
  const request: Omit<AdmissionArgs, "key"> = {
    units: unitsOrNaN(parseAmount(form.units, unit)),
    kind,
    leaseMs: Number(form.leaseMs),
    runner: {
      steps: parseUnitsOrNaN(form.steps),
      stepUnits: unitsOrNaN(parseAmount(form.stepUnits, unit)),
      stepMs: Number(form.stepMs),
    },
  };
  // Use the gate's own validation, so that an invalid request shows an error below its field and is never sent.
  const parsed = parseRequest({ ...request, key: "checked", parentJobId: undefined });
  const isValid = !("code" in parsed);
  const errors =
    isChecked && !isValid ? toFormErrors([{ path: parsed.field, message: parsed.message }], LABELS) : {};
  const estimate = estimates?.kinds.find((one) => one.kind === kind);
  // Until the form changes, the preview would only repeat the refusal.
  const isRefusalShown = sentForm === form && outcomes.some((outcome) => outcome.kind === "refused");

  async function start(count: number) {
    setIsChecked(true);
    if (!isValid) return;
    setStarting(count);
    const pending = keys.take(request, count).map(async (key): Promise<JobStartOutcome> => {
      try {
        return await admit({ ...request, key });
      } catch {
        return { kind: "broken" };
      }
    });
    const results = await Promise.all(pending);
    if (results.every((result) => result.kind !== "broken")) keys.reset();
    setOutcomes(results);
    setSentForm(form);
    setStarting(0);
  }

  return (
    <Panel id="start" title="Start jobs" about={showsModelHint ? `${SIMULATED} ${CONNECT_MODEL}` : SIMULATED}>
      <form
        noValidate
        className="flex flex-col gap-4"
        onSubmit={(event) => {
          event.preventDefault();
          void start(1);
        }}
      >
        <div className="grid grid-cols-2 gap-4 md:grid-cols-3 xl:grid-cols-6">
          <TextField
            label={LABELS.kind}
            error={errors["kind"]}
            maxLength={64}
            value={form.kind}
            onChange={set("kind")}
          />
          <AmountField
            unit={unit}
            label={LABELS.units}
            error={errors["units"]}
            required
            value={form.units}
            onChange={set("units")}
          />
          <AmountField
            unit={unit}
            label={LABELS["runner.stepUnits"]}
            error={errors["runner.stepUnits"]}
            required
            value={form.stepUnits}
            onChange={set("stepUnits")}
          />
          <UnitsField
            label={LABELS["runner.steps"]}
            error={errors["runner.steps"]}
            required
            value={form.steps}
            onChange={set("steps")}
          />
          <SelectField
            label={LABELS["runner.stepMs"]}
            error={errors["runner.stepMs"]}
            value={form.stepMs}
            onChange={set("stepMs")}
          >
            {PACES.map(({ ms, name }) => (
              <option key={ms} value={ms}>
                {name}
              </option>
            ))}
          </SelectField>
          <SelectField
            label={LABELS.leaseMs}
            error={errors["leaseMs"]}
            value={form.leaseMs}
            onChange={set("leaseMs")}
          >
            {LEASES.map(({ ms, name }) => (
              <option key={ms} value={ms}>
                {name}
              </option>
            ))}
          </SelectField>
        </div>
        <p className="flex min-h-8 flex-wrap items-center gap-x-2 gap-y-1 text-sm text-muted">
          {estimate !== undefined ? (
            <HoldSuggestion
              estimate={estimate}
              freeUnits={usage?.freeUnits ?? null}
              onUse={(units) => setForm({ ...form, units: amountText(units, unit) })}
            />
          ) : (
            estimates !== undefined && "A suggested hold appears after a job of this kind finishes."
          )}
        </p>
        <div className="flex flex-col gap-x-6 gap-y-3 md:flex-row md:items-start">
          <div className="flex shrink-0 flex-wrap gap-2">
            <Button type="submit" look="primary" isBusy={starting === 1} disabled={starting > 0}>
              {starting !== 1 && <Play aria-hidden className="size-4" />}Start job
            </Button>
            <Button isBusy={starting === AT_ONCE} disabled={starting > 0} onClick={() => void start(AT_ONCE)}>
              Start five at once
            </Button>
          </div>
          <div className="flex min-w-0 flex-col gap-1.5 md:pt-2">
            <StartOutcome outcomes={outcomes} />
            {!isRefusalShown && (
              <AdmissionPreview request={request} validUntilMs={usage && nextChangeMs(usage)} />
            )}
          </div>
        </div>
      </form>
    </Panel>
  );
}
