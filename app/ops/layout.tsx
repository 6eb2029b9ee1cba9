import type { Metadata } from "next";
import { notFound, redirect } from "next/navigation";
import type { ReactNode } from "react";
import { browserConvexUrl, isStandalone } from "../../lib/server/site.ts";
import { webhookSecrets } from "../../lib/providers/stripe/settings.ts";
import { AccountGate, OperatorGate } from "../components/session/account-gate.tsx";
import { AppShell } from "../components/session/app-shell.tsx";
import { LiveQueryProvider } from "../components/session/live.tsx";
import { dashboardMenu } from "../components/session/menus.ts";
import { Notice } from "../components/ui/notice.tsx";
import { StandaloneModeProvider } from "../components/billing/standalone.tsx";
import { readSession } from "../session.ts";
import { ReadOnlyProvider } from "../components/forms/read-only.tsx";

export const metadata: Metadata = { title: "Dashboard" };

/** The dashboard's layout. proxy.ts has already refused non-operators, so the checks here are a second line of defence. */
export default async function OperatorLayout({ children }: { children: ReactNode }) {
  const session = await readSession();
  if (session === null) redirect("/api/auth/login?post_login_redirect_url=/ops");
  if (!session.isOperator) notFound();
  const hasAccount = !isStandalone(process.env);
  const hasKinde = (process.env.KINDE_ISSUER_URL ?? "") !== "";
  const hasEvents = hasKinde || webhookSecrets(process.env).length > 0;
  const { name, email, isReadOnly } = session;
  const sections = dashboardMenu({ kinde: hasKinde, events: hasEvents, admin: !isReadOnly });
  return (
    <LiveQueryProvider convexUrl={browserConvexUrl(process.env) ?? ""} sessionId={session.sessionId}>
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
            <ReadOnlyProvider isReadOnly={isReadOnly}>
              <StandaloneModeProvider>{children}</StandaloneModeProvider>
            </ReadOnlyProvider>
          </OperatorGate>
        )}
      </AppShell>
    </LiveQueryProvider>
  );
}
