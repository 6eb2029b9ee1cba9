import type { Metadata } from "next";
import { PROBLEMS, type ProblemCode } from "../../../../lib/shared/problem.ts";
import { Code, ShellCommands, PageSection, Text } from "../../text.tsx";
import { DocsHeader } from "../docs-head.tsx";

export const metadata: Metadata = { title: "Errors" };

/** How a client should handle each error code. */
const NEXT: Record<ProblemCode, string> = {
  invalid: "Fix the fields listed in `errors`.",
  out_of_range: "Use a number between the response's `minimum` and `maximum`.",
  unauthorized: "Send an active API key as a bearer token.",
  webhook_refused: "The webhook must be signed by the billing provider. Nothing was stored.",
  limit_reached:
    "Request fewer units, upgrade the plan, or wait until `resetsAtMs` if it is present, and otherwise `nextCycleStartMs`.",
  held_by_running_jobs:
    "Retry when a job ends. The first hold is released at `earliestLeaseExpiresAtMs`, unless its lease is renewed.",
  no_plan: "Assign a plan or set a limit for the customer. Retrying does not help.",
  customer_conflict: "Resolve the conflict described in `detail`, then retry.",
  no_credits: "Wait until next month or upgrade the plan.",
  payment_overdue: "Pay the overdue invoice. Running jobs are not affected.",
  forbidden: "Use a key with the required scope.",
  model_not_allowed:
    "Call a model that the gateway lists, or add this one to `models` of the plan or customer.",
  link_blocked: "Read the reason in `detail`. Only an operator can lift the block.",
  not_found: "Check the ID and that the resource belongs to your account.",
  method_not_allowed: "Use a method listed in the `Allow` header.",
  key_conflict:
    "Use a new key, or resend the original request unchanged. For jobs, `detail` lists the fields that differ.",
  cycle_ended: "Continue within the current hold, or settle the job and start a new one.",
  code_taken: "Choose another code, or omit it to generate one.",
  limit_of_plan:
    "Change the plan at the billing provider. Limits can be set only on locally managed accounts.",
  lease_lost:
    "Stop the work: the job ended or another worker took over. To rerun an ended job, use a new key.",
  not_running:
    "Check `job.status`. The job has ended, or it runs on your own worker, which Holdfast cannot kill.",
  job_running: "Settle the job, then refund it.",
  feature_in_use:
    "Remove the use that the detail names. A feature that has had usage, items or grants stays.",
  plan_changed: "Run the dry run again, check its prices, and send its `previewId`.",
  plan_in_use: "Move the plan's customers to another plan, then delete it.",
  step_conflict: "Charge the step that follows the last acknowledged step.",
  too_late: "The reminder is already due or delivered and cannot be changed.",
  event_running: "Retry shortly.",
  review_conflict: "Fetch the review again. It is already resolved, or the decision is invalid for its kind.",
  too_large: "Send a smaller body.",
  unsupported_encoding: "Send the body without a content encoding.",
  rate_limited: "Retry after the delay in the `Retry-After` header.",
  too_many_running_jobs:
    "The customer already runs `maxRunningJobs` jobs. Retry after the delay in the `Retry-After` header, or when one ends.",
  too_many_requests:
    "Too many requests from your IP address failed, too many uploads are in progress, or a customer recorded too many usage events beyond its limit. Retry after the delay in the `Retry-After` header.",
  internal: "Retry if the request is idempotent. Search the server log for the response's request ID.",
  limit_unknown:
    "The limit could not be fetched from the provider. Retry after the delay in the `Retry-After` header.",
  busy: "Retry shortly if the request is idempotent.",
  unavailable: "Retry shortly if the request is idempotent.",
};

export default function ErrorsPage() {
  const codes = Object.entries(PROBLEMS) as [ProblemCode, { status: number; title: string }][];
  return (
    <>
      <DocsHeader title="Errors">
        Errors use the problem details format (RFC 9457). Match on the error code, which is stable.
      </DocsHeader>
      <ShellCommands
        text={`HTTP/1.1 402 Payment Required
content-type: application/problem+json

{
  "type": "urn:holdfast:problem:held_by_running_jobs",
  "code": "held_by_running_jobs",
  "status": 402,
  "title": "${PROBLEMS.held_by_running_jobs.title}",
  "next": "Wait for a job to end, or request at most 1,700.",
  "requestedUnits": 4000,
  "freeUnits": 1700,
  …
}`}
      />
      <Text>
        Requests with a <Code>key</Code> are idempotent, so you can retry them after any error or lost
        response. Charges use <Code>step</Code> for this, and extensions use <Code>heldUnits</Code>. Creating
        a short link, account or API key is not idempotent: after a 500, a 503 or a lost response, check
        whether it exists before retrying. A short link with a custom <Code>code</Code> is created only once,
        and a retry returns <Code>code_taken</Code>.
      </Text>
      <PageSection id="codes" title="Codes">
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
                <p className="text-sm text-muted">
                  {NEXT[code]
                    .split("`")
                    .map((text, index) => (index % 2 === 1 ? <Code key={text}>{text}</Code> : text))}
                </p>
              </dd>
            </div>
          ))}
        </dl>
      </PageSection>
    </>
  );
}
