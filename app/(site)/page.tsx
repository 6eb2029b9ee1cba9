import { cookies } from "next/headers";
import { emulatorControl } from "../../lib/server/backend/emulator-control.ts";
import type { HealthReport } from "../../lib/server/observability/health.ts";
import { currentHealth } from "../../lib/server/observability/health-response.ts";
import { buttonClass, ButtonLink } from "../components/button.tsx";
import { DELETED_COOKIE } from "../components/deleted-cookie.ts";
import { Notice } from "../components/notice.tsx";
import { FirstCall } from "./first-call.tsx";
import { FirstMinute } from "./first-minute.tsx";
import { siteOrigin } from "./origin.ts";
import { PartState } from "./part-state.tsx";
import { Promises } from "./promises.tsx";

// The state on this page is asked for at each request.
export const dynamic = "force-dynamic";

const HEADLINES = {
  ok: { text: "Everything runs", tone: "text-good" },
  degraded: { text: "It runs, and something needs a look", tone: "text-warn" },
  down: { text: "The database does not answer", tone: "text-bad" },
} as const;

export default async function StartPage() {
  const [report, origin, kept] = await Promise.all([currentHealth(), siteOrigin(), cookies()]);
  const { web, convex, spool, sweeper, audit } = report.parts;
  const clicksFault = faultOf(spool);
  const headline = HEADLINES[report.status];
  // With a tenant of Kinde the readers are customers, who neither make test users nor run this server.
  const hasEmulator = emulatorControl(process.env) !== null;
  return (
    <main id="main" className="mx-auto flex max-w-6xl flex-col gap-16 px-4 py-12 sm:px-8 sm:py-20">
      {kept.has(DELETED_COOKIE) && (
        <Notice
          isNews
          tone="good"
          title="Your account is deleted"
          next="To come back you need a new sign-in, with another email address."
        >
          Its keys, links and reminders have ended, and your name and email address are erased from it. The
          ledger stays for the books. You are signed out.
        </Notice>
      )}
      <header className="flex flex-col items-start gap-6">
        <h1 className="max-w-3xl text-4xl font-semibold tracking-tight text-balance sm:text-5xl">
          Limits that hold. Meters that match. Billing that stays right.
        </h1>
        <p className="max-w-2xl text-lg text-pretty text-muted">
          Start five jobs at the same moment and all five pass a plain check. Send a report twice and somebody
          pays twice. Let billing events come out of order and a paying customer is on Free. Holdfast is built
          so that none of the three can happen, and shows you that it does not.
        </p>
        <div className="flex flex-col gap-3">
          <div className="flex flex-wrap gap-3">
            {hasEmulator && (
              <a href="/ops/lab" className={buttonClass("primary")}>
                Open the Concurrency Lab
              </a>
            )}
            <a href="/app" className={buttonClass(hasEmulator ? "secondary" : "primary")}>
              Open your account
            </a>
            <ButtonLink href="/docs">Read the docs</ButtonLink>
          </div>
          {hasEmulator && (
            <p className="text-sm text-muted">
              The lab is for operators: tick <strong className="font-medium text-ink">operator</strong> when
              you sign in.
            </p>
          )}
        </div>
      </header>

      <FirstMinute hasEmulator={hasEmulator} />
      <Promises />
      <FirstCall origin={origin} hasEmulator={hasEmulator} />

      <section aria-labelledby="state" className="flex flex-col gap-4">
        <h2 id="state" className="text-xl font-semibold tracking-tight">
          This server: <span className={headline.tone}>{headline.text}</span>
        </h2>
        <ul className="grid gap-3 sm:grid-cols-2 lg:grid-cols-4">
          <PartState name="Web server" status={web.status} detail={web.reason ?? "Answered this page"} />
          <PartState
            name="Database"
            status={convex.status}
            detail={convex.latencyMs === null ? (convex.reason ?? "") : `Answered in ${convex.latencyMs} ms`}
          />
          <PartState name="Sweeper" status={sweeper.status} detail={lastRun(sweeper)} />
          <PartState name="Audit" status={audit.status} detail={lastRun(audit)} />
          {clicksFault !== null && <PartState name="Clicks" status={spool.status} detail={clicksFault} />}
        </ul>
      </section>
    </main>
  );
}

/** Null when clicks are kept and counted as they should be: that needs no place of its own. */
function faultOf(spool: HealthReport["parts"]["spool"]): string | null {
  if (spool.status === "down") return `cannot be kept in a file: ${spool.code}`;
  return spool.status === "degraded" ? spool.reason : null;
}

type Run = { status: string; ageMs?: number | null };

function lastRun({ status, ageMs }: Run): string {
  if (status === "unknown") return "Known once the database answers";
  if (ageMs === null || ageMs === undefined) return "Has not finished a run yet";
  const seconds = Math.round(ageMs / 1000);
  return seconds < 120
    ? `Last good run ${seconds} s ago`
    : `Last good run ${Math.round(seconds / 60)} min ago`;
}
