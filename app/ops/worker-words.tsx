import Link from "next/link";
import type { WorkerName } from "../../lib/shared/periodic-workers.ts";
import { linkClass } from "../components/button.tsx";

/** What each worker does, and what it means when it is late. */
export const WORKER_WORDS: Record<WorkerName, { does: string; late: string; href?: string }> = {
  sweeper: {
    does: "Releases expired holds",
    late: "expired holds are not released, which can block new jobs",
  },
  inbox: {
    does: "Applies billing events",
    late: "plan changes and payments wait in the inbox",
    href: "/ops/inbox",
  },
  reporter: {
    does: "Reports usage to the provider",
    late: "meters lag until the next run, but no usage is lost",
    href: "/ops/reconciliation",
  },
  reminders: {
    does: "Delivers missed reminders",
    late: "reminders may be delayed",
  },
  alerts: {
    does: "Retries failed alerts",
    late: "review alerts may be delayed",
    href: "/ops/settings",
  },
  statements: {
    does: "Announces closed and corrected statements",
    late: "statement webhooks may be delayed",
  },
  rollup: {
    does: "Updates the overview and the customer list",
    late: "their figures are out of date",
    href: "/ops",
  },
  audit: {
    does: "Recomputes used and held units",
    late: "incorrect balances are not detected",
    href: "/ops/audit",
  },
  drift: {
    does: "Checks plans against the provider",
    late: "missed plan changes are not detected",
    href: "/ops/drift",
  },
  reconciler: {
    does: "Verifies meters against the ledger",
    late: "incorrect meters are not detected",
    href: "/ops/reconciliation",
  },
  retention: {
    does: "Deletes expired refusals, receipts and events",
    late: "expired data accumulates",
  },
};

/** What becomes of a reconciliation that failed (`RETRY_WAITS_MS` in convex/reconciler.ts). */
export function triedAgainText(run: { readonly status: string } | undefined): string {
  return run?.status === "running"
    ? "A retry is in progress."
    : "Retries start after one minute, with increasing delays.";
}

/** The name of a worker, as the way to the screen on which more is to be seen of what it does, where there is one. */
export function WorkerLink({ name }: { name: WorkerName }) {
  const { href } = WORKER_WORDS[name];
  const title = `${name[0]?.toUpperCase() ?? ""}${name.slice(1)}`;
  if (href === undefined) return <span className="font-medium">{title}</span>;
  return (
    <Link href={href} prefetch={false} className={linkClass}>
      {title}
    </Link>
  );
}
