"use client";

import { useQuery } from "convex/react";
import { CircleCheck, CircleSlash, HelpCircle } from "lucide-react";
import { useState } from "react";
import { api } from "../../../convex/_generated/api";
import { FEATURE_TOKENS } from "../../../lib/rules/billing/features.ts";
import { checkUnits } from "../../../lib/shared/units.ts";
import { useFigure } from "../../components/billing/use-features.ts";
import { useLastDefined } from "../../components/ui/use-last-defined.ts";
import { useDerivedFromNow } from "../../components/ui/use-now.ts";
import { useRefusalText } from "../../components/jobs/customer-refusal-text.ts";
import { previewRetryAtMs } from "./preview-retry.ts";
import type { AdmissionArgs } from "./use-admission.ts";

/**
 * Shows whether a job with these parameters would be admitted now, without starting it. The query runs again when
 * `validUntilMs` changes.
 */
export function AdmissionPreview({
  request,
  validUntilMs,
}: {
  request: Omit<AdmissionArgs, "key">;
  validUntilMs: number | undefined;
}) {
  const describeRefusal = useRefusalText();
  const figure = useFigure(FEATURE_TOKENS);
  const isValid = checkUnits("units", request.units, { minimum: 1 }) === null;
  const { units, kind, leaseMs } = request;
  const [queriedAtMs, setQueriedAtMs] = useState<number | null>(null);
  // Change the idempotency key to make Convex run the query again. This is safe because a preview does not use up its
  // key.
  const again = { key: `preview-${queriedAtMs}-${validUntilMs}` };
  const result = useLastDefined(
    useQuery(api.gate.preview, isValid ? { units, kind, leaseMs, ...again } : "skip"),
  );
  const againAtMs = useDerivedFromNow((nowMs) =>
    result?.kind === "would_refuse" ? previewRetryAtMs(result.refusal, nowMs) : null,
  );
  // Keep the retry time in state, even after `againAtMs` becomes null again. Otherwise the query would return to its
  // earlier arguments, for which Convex may have cached a stale result.
  if (againAtMs !== null && againAtMs !== queriedAtMs) setQueriedAtMs(againAtMs);
  if (result === undefined || !isValid) return <p className="min-h-5 text-sm" />;
  const line = "flex min-h-5 items-start gap-2 text-sm";
  switch (result.kind) {
    case "would_admit":
      return (
        <p className={line}>
          <CircleCheck aria-hidden className="mt-0.5 size-4 shrink-0 text-good" />
          <span>
            This job would hold {figure(result.heldUnits)} of{" "}
            {result.freeUnits === null ? "an unlimited number of" : figure(result.freeUnits)} available
            tokens.
          </span>
        </p>
      );
    case "would_refuse": {
      const { title, detail, next } = describeRefusal(result.refusal);
      return (
        <p className={line}>
          <CircleSlash aria-hidden className="mt-0.5 size-4 shrink-0 text-bad" />
          <span>
            This job would be refused: {title.toLowerCase()}. <span className="text-muted">{detail}</span>{" "}
            {next}
          </span>
        </p>
      );
    }
    case "refresh_needed":
      return (
        <p className={line}>
          <HelpCircle aria-hidden className="mt-0.5 size-4 shrink-0 text-muted" />
          No preview: the limit is out of date. The next job refreshes it.
        </p>
      );
  }
}
