"use client";

import { useMutation, useQuery } from "convex/react";
import { Check } from "lucide-react";
import { type ReactNode, useState } from "react";
import { api } from "../../../convex/_generated/api";
import { FEATURE_TOKENS } from "../../../lib/rules/billing/features.ts";
import { sampleRequest } from "../../../lib/rules/gateway/sample-request.ts";
import { FIRST_CUSTOMER_ID } from "../../../lib/shared/onboarding.ts";
import { ActionButton } from "../../components/forms/action-button.tsx";
import { makeApiKey } from "../../components/keys/api-key.ts";
import { ButtonLink } from "../../components/ui/button.tsx";
import { Notice } from "../../components/ui/notice.tsx";
import { Snippet } from "../../components/ui/snippet.tsx";
import { Loading } from "../../components/ui/states.tsx";

/** A placeholder model for the sample command, used until a real model is added. */
const NO_MODEL = {
  protocol: "openai",
  upstreamModel: "",
  capField: "max_tokens",
  maxOutputTokens: Infinity,
} as const;

export function Checklist({ origin }: { origin: string }): ReactNode {
  const progress = useQuery(api.onboarding.progress, {});
  const models = useQuery(api.gateway.models, {});
  const hasAnswer = useQuery(api.calls.log.hasAnswer, {});
  // Only the key's hash is stored, so the snippets can include the secret only until the user leaves this page.
  const [secret, setSecret] = useState<string | null>(null);
  if (progress === undefined || models === undefined || hasAnswer === undefined)
    return <Loading what="the checklist" rows={8} />;
  const { plan, hasServiceKey, hasCustomer, hasUsage } = progress;
  const curl = (method: string, path: string, body: object, ...headers: string[]): string =>
    [
      `curl -s -X ${method} ${origin}/api${path}`,
      `-H "authorization: Bearer ${secret ?? "$HOLDFAST_API_KEY"}"`,
      `-H "content-type: application/json"`,
      ...headers.map((header) => `-H "${header}"`),
      `-d '${JSON.stringify(body).replaceAll("'", String.raw`'\''`)}'`,
    ].join(" \\\n  ");
  const feature = plan?.feature ?? FEATURE_TOKENS;
  const model = models.find((each) => each.feature === feature) ?? models[0];
  const call = sampleRequest(model ?? NO_MODEL, model?.name ?? "MODEL_NAME");
  const event = { key: "first-call", customer: FIRST_CUSTOMER_ID, feature, units: 1, enforce: true };
  return (
    <>
      <ol className="flex flex-col gap-4">
        <Step number={1} title="Create a plan" isDone={plan !== null}>
          <p>
            A plan sets a monthly limit and a price for each feature.
            {plan !== null && ` The next steps use ${plan.name}.`}
          </p>
          <ButtonLink href="/ops/product" look={plan === null ? "primary" : "secondary"}>
            Open Plans
          </ButtonLink>
        </Step>
        <Step number={2} title="Create a service key" isDone={hasServiceKey}>
          {secret === null ? (
            <>
              <p>
                Your backend uses one service key for all of its customers.
                {hasServiceKey &&
                  " Set HOLDFAST_API_KEY to yours, or create another to fill in the commands."}
              </p>
              <CreateKey isNext={plan !== null && !hasServiceKey} onCreated={setSecret} />
            </>
          ) : (
            <>
              <p>Copy the key now and keep it on your server. It is shown only until you leave this page.</p>
              <Snippet label="Copy service key" text={secret} />
            </>
          )}
        </Step>
        <Step number={3} title="Add a customer" isDone={hasCustomer}>
          <p>Your backend makes this call when someone signs up, with your own id for them.</p>
          <Snippet
            label="Copy the command that adds a customer"
            text={curl("PUT", `/v1/customers/${FIRST_CUSTOMER_ID}`, {
              name: "First customer",
              plan: plan?.key ?? "PLAN_KEY",
            })}
          />
        </Step>
        <Step number={4} title="Add a model" isDone={model !== undefined}>
          <p>
            Choose one from the catalog, or enter your own server.
            {model !== undefined && ` The next step uses ${model.name}.`}
          </p>
          <ButtonLink href="/ops/models" look={hasCustomer && model === undefined ? "primary" : "secondary"}>
            Open Models
          </ButtonLink>
        </Step>
        <Step number={5} title="Make a gated model call" isDone={hasAnswer}>
          <p>The gateway checks the customer’s limit, calls the model and records its tokens.</p>
          <Snippet
            label="Copy the model call"
            text={curl(
              "POST",
              `/gateway/v1${call.path}`,
              call.body,
              `holdfast-customer: ${FIRST_CUSTOMER_ID}`,
            )}
          />
          <details className="w-full">
            <summary className="cursor-pointer text-muted">
              No model server? Gate a usage event instead
            </summary>
            <p className="py-3 text-muted">
              This uses one unit if the customer has one left, and is refused otherwise. Each key counts once.
            </p>
            <Snippet
              label="Copy the usage event"
              text={curl("POST", "/v1/usage/events", { events: [event] })}
            />
          </details>
        </Step>
      </ol>
      {(hasUsage || hasAnswer) && (
        <Notice
          isAnnounced
          tone="good"
          title={hasAnswer ? "Your first model call is recorded" : "Your first usage is recorded"}
          next={
            <div className="flex flex-wrap gap-2 pt-2">
              {hasAnswer && <ButtonLink href="/ops/calls">View the call</ButtonLink>}
              <ButtonLink href="/ops">View the overview</ButtonLink>
              <ButtonLink href="/docs/stripe">Bill through Stripe</ButtonLink>
            </div>
          }
        />
      )}
    </>
  );
}

function Step(props: { number: number; title: string; isDone: boolean; children: ReactNode }): ReactNode {
  const mark = props.isDone ? "bg-good-soft text-good" : "bg-accent-soft text-accent";
  return (
    <li className="flex gap-3 rounded-xl border border-line bg-card p-4 shadow-xs sm:gap-4 sm:p-6">
      <span
        aria-hidden
        className={`grid size-7 shrink-0 place-items-center rounded-full text-sm font-semibold ${mark}`}
      >
        {props.isDone ? <Check className="size-4" /> : props.number}
      </span>
      <div className="flex min-w-0 flex-1 flex-col items-start gap-3 text-sm [&>p]:text-muted">
        <h2 className="text-base font-semibold">
          {props.title}
          {props.isDone && <span className="sr-only"> (done)</span>}
        </h2>
        {props.children}
      </div>
    </li>
  );
}

function CreateKey({
  isNext,
  onCreated,
}: {
  isNext: boolean;
  onCreated: (secret: string) => void;
}): ReactNode {
  const create = useMutation(api.apiKeys.createService);

  async function createKey(): Promise<void> {
    const { secret, keyHash, prefix } = await makeApiKey("hf_svc_");
    await create({ name: "Get started", keyHashNew: keyHash, prefix });
    onCreated(secret);
  }

  return (
    <ActionButton look={isNext ? "primary" : "secondary"} run={createKey} failure="The key was not created">
      Create service key
    </ActionButton>
  );
}
