import type { Metadata } from "next";
import { PROBLEMS, type ProblemCode } from "../../../../lib/shared/problem.ts";
import { Code, Commands, Part, Text } from "../../text.tsx";
import { DocsHead } from "../docs-head.tsx";

export const metadata: Metadata = { title: "Errors" };

/** What a program does about each. */
const NEXT: Record<ProblemCode, string> = {
  invalid: "Change the request: errors names each field and its fault.",
  out_of_range: "Give a number within minimum and maximum of the answer.",
  unauthorized: "Send an API key that is not revoked, as a bearer token.",
  webhook_refused: "Only the provider's signed bodies are taken. Nothing was stored.",
  limit_reached: "Ask for less, take a larger plan, or wait for nextCycleStartMs.",
  held_by_running_jobs:
    "Wait: earliestLeaseExpiresAtMs says when the first hold comes back, unless its worker renews the lease.",
  no_plan: "Assign a plan or set a limit for the customer. Retrying does not help.",
  customer_conflict: "The detail names what must change first.",
  no_credits: "Wait for the next month, or take a larger plan.",
  payment_overdue: "Pay the invoice. Running jobs go on.",
  forbidden: "Use a key with the scope that the operation needs.",
  not_found: "Check the id. Rows of other accounts are not found either.",
  method_not_allowed: "The allow header names the methods of the path.",
  key_conflict:
    "Use a new key for a new request, or send the first one again unchanged. For a job, detail names each field that differs.",
  cycle_ended: "Go on within the hold, or end the job and start another for the rest.",
  code_taken: "Choose another code, or none to get a free one.",
  limit_of_plan:
    "Change the customer's plan at the provider. Only accounts that an operator made have a limit to set.",
  lease_lost:
    "Stop working on the job: it was ended or another worker has it. To run work again whose job has ended, use a new key.",
  not_running:
    "Look at job.status in the answer: the job has ended, or it runs at a worker of yours, which a kill does not reach.",
  step_conflict: "Charge the step after the last one that was answered.",
  too_late: "It is due or delivered already and can no longer be changed.",
  event_running: "Try again in a moment.",
  review_conflict: "Read the review again: it was decided, or the decision does not fit its kind.",
  too_large: "Send a smaller body.",
  unsupported_encoding: "Send the body without a content encoding.",
  rate_limited: "Try again after the seconds of the retry-after header.",
  too_many_requests: "Too many requests from your address failed. Wait as the retry-after header says.",
  internal: "Try again where that is safe, as above; the log has the request id of the answer.",
  limit_unknown: "Try again after the seconds of the retry-after header; the provider could not be read.",
  busy: "Try again after a moment, where that is safe, as above.",
  unavailable: "Try again after a moment, where that is safe, as above.",
};

export default function ErrorsPage() {
  const codes = Object.entries(PROBLEMS) as [ProblemCode, { status: number; title: string }][];
  return (
    <>
      <DocsHead title="Errors">
        Every error is a problem document (RFC 9457). A program goes by its code; codes never change their
        meaning.
      </DocsHead>
      <Commands
        text={`HTTP/1.1 402 Payment Required
content-type: application/problem+json

{"type": "urn:holdfast:problem:held_by_running_jobs", "code": "held_by_running_jobs", "status": 402,
 "title": "Running jobs hold what is left of the limit", "detail": "…",
 "next": "Wait for one to end, or ask for at most 1,700.",
 "requestedUnits": 4000, "freeUnits": 1700, "limitUnits": 10000, "usedUnits": 300, "heldUnits": 8000, …}`}
      />
      <Text>
        With the same <Code>key</Code> a request may be sent again after any error or lost answer: it is done
        at most once. A charge has its <Code>step</Code> for that, an extension the <Code>heldUnits</Code>{" "}
        that it adds to. Links, accounts and API keys have neither: after a 500, a 503 or a lost answer list
        them before you ask again. A link with a <Code>code</Code> of your choice is made once; the second try
        answers <Code>code_taken</Code>.
      </Text>
      <Part id="codes" title="Codes">
        <dl className="flex flex-col divide-y divide-line">
          {codes.map(([code, { status, title }]) => (
            <div
              key={code}
              id={code}
              className="grid scroll-mt-6 gap-x-6 gap-y-1 py-3 sm:grid-cols-[14rem_1fr]"
            >
              <dt>
                <a href={`#${code}`} className="font-mono text-sm hover:underline">
                  {code}
                </a>{" "}
                <span className="text-sm text-muted tabular-nums">{status}</span>
              </dt>
              <dd>
                <p className="font-medium">{title}</p>
                <p className="text-sm text-muted">{NEXT[code]}</p>
              </dd>
            </div>
          ))}
        </dl>
      </Part>
    </>
  );
}
