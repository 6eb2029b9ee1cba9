"use client";

import { Play } from "lucide-react";
import { type ReactNode, useEffect, useRef, useState } from "react";
import { OUTPUT_TOKENS_MAX, PROMPT_LENGTH_MAX } from "../../../lib/server/model-jobs/protocol.ts";
import { Button } from "../../components/ui/button.tsx";
import { TextAreaField } from "../../components/ui/field.tsx";
import { formatUnits } from "../../components/ui/format.ts";
import { Panel } from "../../components/ui/panel.tsx";
import { parseUnitsOrNaN } from "../../components/forms/parse-units.ts";
import { UnitsField } from "../../components/forms/units-field.tsx";
import { useRefusalText } from "../../components/jobs/customer-refusal-text.ts";
import { PromptAnswer } from "./prompt-answer.tsx";
import { type PromptState, runPrompt } from "./run-prompt.ts";

const AT_ONCE = 5;
/**
 * The default for a prompt's maximum output tokens. With this value, five concurrent prompts on the free plan show
 * every outcome: three full holds, a partial hold and a refusal.
 */
const DEFAULT_MAX_TOKENS = "3000";
const PROMPT_ERROR = `Enter a prompt of up to ${formatUnits(PROMPT_LENGTH_MAX)} characters.`;
const MAX_TOKENS_ERROR = `Enter a number from 1 to ${formatUnits(OUTPUT_TOKENS_MAX)}.`;

export function PromptPanel({ model }: { model: string }): ReactNode {
  const describeRefusal = useRefusalText();
  const [prompt, setPrompt] = useState("");
  const [maxTokens, setMaxTokens] = useState(DEFAULT_MAX_TOKENS);
  const [isChecked, setIsChecked] = useState(false);
  const [runs, setRuns] = useState<readonly PromptState[]>([]);
  const stops = useRef<AbortController[]>([]);
  // Responses are not stored, so leaving the screen aborts them.
  useEffect(() => () => stops.current.forEach((stop) => stop.abort()), []);

  const maxOutputTokens = parseUnitsOrNaN(maxTokens);
  const isPromptValid = prompt.trim() !== "" && prompt.length <= PROMPT_LENGTH_MAX;
  const isMaxValid = maxOutputTokens >= 1 && maxOutputTokens <= OUTPUT_TOKENS_MAX;
  const isRunning = runs.some(({ status }) => status === "running");

  function start(count: number): void {
    setIsChecked(true);
    if (!isPromptValid || !isMaxValid || isRunning) return;
    stops.current = Array.from({ length: count }, () => new AbortController());
    setRuns(stops.current.map(() => ({ status: "running", jobId: null, text: "" })));
    for (const [index, { signal }] of stops.current.entries()) {
      void runPrompt({ prompt, maxOutputTokens }, describeRefusal, signal, (changes) =>
        setRuns((current) => current.map((run, at) => (at === index ? { ...run, ...changes } : run))),
      );
    }
  }

  return (
    <Panel
      id="prompt"
      title="Run a prompt"
      about={`Runs on ${model}. Each call reserves its input and maximum output, and is billed for actual usage.`}
    >
      <form
        noValidate
        className="flex flex-col gap-4"
        onSubmit={(event) => {
          event.preventDefault();
          start(1);
        }}
      >
        <div className="grid gap-4 md:grid-cols-[1fr_12rem]">
          <TextAreaField
            label="Prompt"
            placeholder="Write a short story about a lighthouse."
            error={isChecked && !isPromptValid ? PROMPT_ERROR : undefined}
            value={prompt}
            onChange={(event) => setPrompt(event.target.value)}
          />
          <UnitsField
            label="Maximum output tokens"
            error={isChecked && !isMaxValid ? MAX_TOKENS_ERROR : undefined}
            value={maxTokens}
            onChange={(event) => setMaxTokens(event.target.value)}
          />
        </div>
        <div className="flex flex-wrap gap-2">
          <Button type="submit" look="primary" disabled={isRunning}>
            <Play aria-hidden className="size-4" />
            Run
          </Button>
          <Button disabled={isRunning} onClick={() => start(AT_ONCE)}>
            Run five at once
          </Button>
        </div>
      </form>
      {runs.length > 0 && (
        <ul aria-label="Responses" className="flex flex-col gap-3">
          {runs.map((run, index) => (
            <PromptAnswer key={index} state={run} onStop={() => stops.current[index]?.abort()} />
          ))}
        </ul>
      )}
    </Panel>
  );
}
