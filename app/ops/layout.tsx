import type { Metadata } from "next";
import { notFound, redirect } from "next/navigation";
import type { ReactNode } from "react";
import { browserConvexUrl, isStandalone } from "../../lib/server/site.ts";
import { webhookSecrets } from "../../lib/stripe/settings.ts";
import { AccountGate, OperatorGate } from "../components/account-gate.tsx";
import { AppShell } from "../components/app-shell.tsx";
import { Live } from "../components/live.tsx";
import type { NavSection } from "../components/nav-links.tsx";
import { Notice } from "../components/notice.tsx";
import { readSession } from "../session.ts";
import { ReadOnlyProvider } from "./read-only.tsx";

export const metadata: Metadata = { title: "Dashboard" };

const SECTIONS: readonly (NavSection & {
  readonly needsKinde?: true;
  readonly needsEvents?: true;
  readonly needsAdmin?: true;
})[] = [
  { group: "Business", href: "/ops", name: "Overview", icon: "gauge" },
  { group: "Business", href: "/ops/accounts", name: "Customers", icon: "users" },
  { group: "Business", href: "/ops/statements", name: "Statements", icon: "receipt" },
  { group: "Business", href: "/ops/product", name: "Plans", icon: "card" },
  { group: "Business", href: "/ops/models", name: "Models", icon: "models" },
  { group: "Business", href: "/ops/calls", name: "Calls", icon: "calls" },
  { group: "Developers", href: "/ops/start", name: "Get started", icon: "play" },
  { group: "Developers", href: "/ops/service-keys", name: "Service keys", icon: "key" },
  { group: "Developers", href: "/ops/stripe", name: "Stripe", icon: "receipt", needsAdmin: true },
  { group: "Developers", href: "/ops/webhooks", name: "Webhooks", icon: "bell", needsAdmin: true },
  { group: "Developers", href: "/ops/keys", name: "Operator keys", icon: "key", needsAdmin: true },
  { group: "Developers", href: "/ops/settings", name: "Settings", icon: "settings" },
  { group: "Operations", href: "/ops/health", name: "Health", icon: "activity" },
  { group: "Operations", href: "/ops/reconciliation", name: "Reconciliation", icon: "scale" },
  { group: "Operations", href: "/ops/reviews", name: "Reviews", icon: "review" },
  { group: "Operations", href: "/ops/inbox", name: "Inbox", icon: "inbox", needsEvents: true },
  { group: "Operations", href: "/ops/drift", name: "Plan drift", icon: "events", needsKinde: true },
  { group: "Operations", href: "/ops/audit", name: "Audit", icon: "log" },
  { group: "Labs", href: "/ops/lab", name: "Concurrency Lab", icon: "lab" },
  { group: "Labs", href: "/ops/engine-room", name: "Engine Room", icon: "shuffle" },
  { group: "Labs", href: "/ops/faults", name: "Faults", icon: "faults", needsKinde: true },
];

/** proxy.ts has already refused other visitors. This is the second check. */
export default async function OperatorLayout({ children }: { children: ReactNode }) {
  const session = await readSession();
  if (session === null) redirect("/api/auth/login?post_login_redirect_url=/ops");
  if (!session.isOperator) notFound();
  const hasAccount = !isStandalone(process.env);
  const hasKinde = (process.env.KINDE_ISSUER_URL ?? "") !== "";
  const hasEvents = hasKinde || webhookSecrets(process.env).length > 0;
  const { name, email, isReadOnly } = session;
  const sections = SECTIONS.filter(
    ({ needsKinde, needsEvents, needsAdmin }) =>
      (hasKinde || !needsKinde) && (hasEvents || !needsEvents) && !(needsAdmin && isReadOnly),
  );
  return (
    <Live convexUrl={browserConvexUrl(process.env) ?? ""}>
      <AppShell name={name} email={email} hasBothAreas={hasAccount} current="ops" sections={sections}>
        {hasAccount ? (
          <AccountGate home="/ops">{children}</AccountGate>
        ) : (
          <OperatorGate>
            {isReadOnly && (
              <Notice tone="info" title="Read-only access">
                Changes need an operator key with the admin role.
              </Notice>
            )}
            <ReadOnlyProvider isReadOnly={isReadOnly}>{children}</ReadOnlyProvider>
          </OperatorGate>
        )}
      </AppShell>
    </Live>
  );
}
