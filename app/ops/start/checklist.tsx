"use client";

import { useMutation, useQuery } from "convex/react";
import { Check } from "lucide-react";
import { type ReactNode, useState } from "react";
import { api } from "../../../convex/_generated/api";
import { FEATURE_TOKENS } from "../../../lib/billing/features.ts";
import { FIRST_CUSTOMER_ID } from "../../../lib/shared/onboarding.ts";
import { makeApiKey } from "../../components/api-key.ts";
import { Button, ButtonLink } from "../../components/button.tsx";
import { Notice } from "../../components/notice.tsx";
import { Snippet } from "../../components/snippet.tsx";
import { Loading } from "../../components/states.tsx";
import { toast } from "../../components/toast.tsx";

export function Checklist({ origin }: { origin: string }): ReactNode {
  const progress = useQuery(api.onboarding.progress, {});
  // Only its hash is stored, so the snippets can contain the key until this page is left.
  const [secret, setSecret] = useState<string | null>(null);
  if (progress === undefined) return <Loading what="the checklist" rows={8} />;
  const { plan, hasServiceKey, hasCustomer, hasUsage } = progress;
  const curl = (method: string, path: string, body: object): string =>
    [
      `curl -s -X ${method} ${origin}/api/v1${path}`,
      `-H "authorization: Bearer ${secret ?? "$HOLDFAST_API_KEY"}"`,
      `-H "content-type: application/json"`,
      `-d '${JSON.stringify(body)}'`,
    ].join(" \\\n  ");
  const feature = plan?.feature ?? FEATURE_TOKENS;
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
            text={curl("PUT", `/customers/${FIRST_CUSTOMER_ID}`, {
              name: "First customer",
              plan: plan?.key ?? "PLAN_KEY",
            })}
          />
        </Step>
        <Step number={4} title="Make a gated call" isDone={hasUsage}>
          <p>
            This uses one unit if the customer has one left, and is refused otherwise. Each key counts once.
          </p>
          <Snippet label="Copy the gated call" text={curl("POST", "/usage/events", { events: [event] })} />
        </Step>
      </ol>
      {hasUsage && (
        <Notice
          isNews
          tone="good"
          title="Your first usage is recorded"
          next={
            <div className="flex flex-wrap gap-2 pt-2">
              <ButtonLink href="/ops">View the overview</ButtonLink>
              <ButtonLink href="/docs/gateway">Meter model calls</ButtonLink>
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
  const [isBusy, setIsBusy] = useState(false);

  async function createKey(): Promise<void> {
    setIsBusy(true);
    try {
      const { secret, keyHash, prefix } = await makeApiKey("hf_svc_");
      await create({ name: "Get started", keyHashNew: keyHash, prefix });
      onCreated(secret);
    } catch {
      toast.failed("The key was not created", "Try again, or create one under Plans.");
    } finally {
      setIsBusy(false);
    }
  }

  return (
    <Button look={isNext ? "primary" : "secondary"} isBusy={isBusy} onClick={() => void createKey()}>
      Create service key
    </Button>
  );
}
