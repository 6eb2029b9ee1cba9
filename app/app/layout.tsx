import type { Metadata } from "next";
import { redirect } from "next/navigation";
import type { ReactNode } from "react";
import { AccountGate } from "../components/session/account-gate.tsx";
import { AppShell } from "../components/session/app-shell.tsx";
import { LiveQueryProvider } from "../components/session/live.tsx";
import { CUSTOMER_MENU } from "../components/session/menus.ts";
import { readSession } from "../session.ts";
import { ReminderToasts } from "./reminders/reminder-toasts.tsx";
import { UnreadCount } from "./reminders/unread-count.tsx";
import { browserConvexUrl } from "../../lib/server/site.ts";

export const metadata: Metadata = { title: "Your account" };

export default async function CustomerLayout({ children }: { children: ReactNode }) {
  const session = await readSession();
  if (session === null) redirect("/api/auth/login?post_login_redirect_url=/app");
  const { name, email, isOperator } = session;
  return (
    <LiveQueryProvider convexUrl={browserConvexUrl(process.env) ?? ""} sessionId={session.sessionId}>
      <AppShell
        name={name}
        email={email}
        hasBothAreas={isOperator}
        current="app"
        sections={CUSTOMER_MENU}
        badges={{ Reminders: <UnreadCount /> }}
      >
        <AccountGate home="/app">
          <ReminderToasts />
          {children}
        </AccountGate>
      </AppShell>
    </LiveQueryProvider>
  );
}
