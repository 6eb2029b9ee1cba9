import { cookies } from "next/headers";
import { emulatorControl } from "../../lib/server/backend/emulator-control.ts";
import type { HealthReport } from "../../lib/server/observability/health.ts";
import { currentHealth } from "../../lib/server/observability/health-response.ts";
import { buttonClass, ButtonLink, linkClass } from "../components/ui/button.tsx";
import { ACCOUNT_DELETED_COOKIE } from "../components/session/deleted-cookie.ts";
import { Notice } from "../components/ui/notice.tsx";
import { GatewayExample } from "./gateway-example.tsx";
import { siteOrigin } from "../components/session/origin.ts";
import { ComponentHealth } from "./component-health.tsx";
import { FeatureCards } from "./feature-cards.tsx";
import { SellingSteps } from "./selling-steps.tsx";
import { ShortLinks } from "./short-links.tsx";

// The page shows the current health, so it is rendered for every request.
export const dynamic = "force-dynamic";

const HEADLINES = {
  ok: { text: "Healthy", tone: "text-good" },
  degraded: { text: "Degraded", tone: "text-warn" },
  down: { text: "Database unavailable", tone: "text-bad" },
} as const;

export default async function StartPage() {
  const [report, origin, cookieStore] = await Promise.all([currentHealth(), siteOrigin(), cookies()]);
  const { web, convex, spool, sweeper, audit } = report.parts;
  const spoolProblem = describeSpoolProblem(spool);
  const headline = HEADLINES[report.status];
  // Link to the dashboard only with the Kinde emulator. With a real Kinde tenant, most visitors are customers, who cannot
  // open the dashboard.
  const isForOperators = emulatorControl(process.env) !== null;
  return (
    <main id="main" className="mx-auto flex max-w-7xl flex-col gap-16 px-4 py-12 sm:px-8 sm:py-20">
      {cookieStore.has(ACCOUNT_DELETED_COOKIE) && (
        <Notice
          isAnnounced
          tone="good"
          title="Your account was deleted"
          next="To use Holdfast again, sign up with a different email address."
        >
          You are signed out. Your keys, short links and reminders are disabled, and your name and email
          address are erased from the account. The ledger is retained for accounting.
        </Notice>
      )}
      <header className="flex flex-col items-start gap-6">
        <h1 className="max-w-3xl text-4xl font-semibold tracking-tight text-balance sm:text-5xl">
          Usage limits and billing for AI jobs, APIs and short links
        </h1>
        <p className="max-w-2xl text-lg text-pretty text-muted">
          Holdfast enforces each customer&apos;s limits before the work starts, records every token and click
          once, and checks that Stripe or Kinde bills the same amount.
        </p>
        <div className="flex flex-wrap gap-3">
          {/* oxlint-disable-next-line nextjs/no-html-link-for-pages -- it redirects to the sign-in provider */}
          <a href="/api/auth/register?post_login_redirect_url=/app" className={buttonClass("primary")}>
            Sign up
          </a>
          <ButtonLink href="/docs">Read the docs</ButtonLink>
        </div>
        {isForOperators && (
          <p className="text-sm text-muted">
            With operator access, you can{" "}
            <a href="/ops/start" className={linkClass}>
              set up your product
            </a>{" "}
            or{" "}
            <a href="/ops/lab" className={linkClass}>
              open the Concurrency Lab
            </a>
            .
          </p>
        )}
      </header>

      <FeatureCards />
      <ShortLinks />
      <SellingSteps />
      {/* oxlint-disable-next-line nextjs/no-img-element -- the server does not run Next's image optimizer */}
      <img
        src="/assets/overview.png"
        width={1280}
        height={960}
        alt="The dashboard with sample data: accrued charges, and charts of revenue by month and usage by day"
        className="h-auto w-full rounded-xl border border-line shadow-lg"
      />
      <GatewayExample origin={origin} />

      <section aria-labelledby="state" className="flex flex-col gap-4">
        <h2 id="state" className="text-xl font-semibold tracking-tight">
          Server status: <span className={headline.tone}>{headline.text}</span>
        </h2>
        <ul className="grid gap-3 sm:grid-cols-2 lg:grid-cols-4">
          <ComponentHealth name="Web server" status={web.status} detail={web.reason ?? "Served this page"} />
          <ComponentHealth
            name="Database"
            status={convex.status}
            detail={convex.latencyMs === null ? (convex.reason ?? "") : `Responded in ${convex.latencyMs} ms`}
          />
          <ComponentHealth name="Hold expiry" status={sweeper.status} detail={lastRun(sweeper)} />
          <ComponentHealth name="Audit" status={audit.status} detail={lastRun(audit)} />
          {spoolProblem !== null && (
            <ComponentHealth name="Clicks" status={spool.status} detail={spoolProblem} />
          )}
        </ul>
      </section>
    </main>
  );
}

/**
 * Describes the problem of the spool, the on-disk queue of clicks. Returns null for a healthy spool, which the page
 * does not list.
 */
function describeSpoolProblem(spool: HealthReport["parts"]["spool"]): string | null {
  if (spool.status === "down") return `Cannot write to the spool: ${spool.code}`;
  return spool.status === "degraded" ? spool.reason : null;
}

type Run = { status: string; ageMs?: number | null };

function lastRun({ status, ageMs }: Run): string {
  if (status === "unknown") return "Unknown while the database is unavailable";
  if (ageMs === null || ageMs === undefined) return "No completed runs yet";
  const seconds = Math.round(ageMs / 1000);
  return seconds < 120
    ? `Last succeeded ${seconds} s ago`
    : `Last succeeded ${Math.round(seconds / 60)} min ago`;
}
