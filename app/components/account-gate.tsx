"use client";

import { useAction, useConvexAuth, useQueries, useQuery } from "convex/react";
import { usePathname } from "next/navigation";
import { type ReactNode, useEffect, useRef, useState } from "react";
import { api } from "../../convex/_generated/api";
import { PAY_HREF } from "../app/plan/portal-page.ts";
import { Button, buttonClass } from "./button.tsx";
import { Notice } from "./notice.tsx";
import { signInHref } from "./sign-in-href.ts";
import { SIGN_OUT_HREF } from "./sign-out.tsx";
import { signOut } from "./session-token.ts";
import { Loading } from "./states.tsx";
import { Instant } from "./time.tsx";

/** Shows the screens of an account once there is one: the first sign-in makes it, in whichever tab is first. */
export function AccountGate({ home, children }: { home: "/app" | "/ops"; children: ReactNode }) {
  const { isLoading, isAuthenticated } = useConvexAuth();
  const me = useQuery(api.signIn.me, isAuthenticated ? {} : "skip");
  const enter = useAction(api.signIn.enter);
  const [hasFailed, setHasFailed] = useState(false);
  const isEntering = useRef(false);
  const isMissing = me === null;

  useEffect(() => {
    if (!isMissing || hasFailed || isEntering.current) return;
    isEntering.current = true;
    enter({})
      .catch(() => setHasFailed(true))
      .finally(() => {
        isEntering.current = false;
      });
  }, [isMissing, hasFailed, enter]);

  if (!isLoading && !isAuthenticated) return <SessionOver />;
  // Operators work for others: their own account has nothing to do with it.
  if (me && (me.deletedAtMs === null || home === "/ops")) {
    return (
      <>
        {home === "/app" && me.overdueSinceMs !== null && <InvoiceOverdue sinceMs={me.overdueSinceMs} />}
        {children}
      </>
    );
  }
  if (me) return <AccountDeleted deletedAtMs={me.deletedAtMs ?? 0} />;
  if (isMissing && hasFailed) {
    return (
      <Notice
        isNews
        tone="bad"
        title="Your account could not be set up"
        next={<Button onClick={() => setHasFailed(false)}>Try again</Button>}
      >
        No data was lost.
      </Notice>
    );
  }
  return <Loading what={isMissing ? "your new account" : "your account"} rows={6} />;
}

const VERIFY_SESSION = { session: { query: api.operatorSessions.verify, args: {} } };
const NO_QUERIES = {};

/** Shows the dashboard while the session of the operator key is open. */
export function OperatorGate({ children }: { children: ReactNode }): ReactNode {
  const { isLoading, isAuthenticated } = useConvexAuth();
  const { session }: { session?: unknown } = useQueries(isAuthenticated ? VERIFY_SESSION : NO_QUERIES);
  if ((!isLoading && !isAuthenticated) || session instanceof Error) return <SessionOver />;
  return session === undefined ? <Loading what="the dashboard" rows={6} /> : children;
}

/** On every screen of the customer, before a refused job has to tell it. */
function InvoiceOverdue({ sinceMs }: { sinceMs: number }) {
  return (
    <Notice
      isNews
      tone="warn"
      title="An invoice is overdue"
      next={
        <a href={PAY_HREF} className={buttonClass("secondary", "sm")}>
          Pay invoice
        </a>
      }
    >
      Overdue since <Instant ms={sinceMs} />. Running jobs continue, but new jobs may be refused until the
      billing provider confirms payment.
    </Notice>
  );
}

/** For whoever comes back: the same sign-in never opens a deleted account again. */
function AccountDeleted({ deletedAtMs }: { deletedAtMs: number }) {
  return (
    <div role="alert" className="flex max-w-xl flex-col items-start gap-3">
      <h1 className="text-2xl font-semibold tracking-tight">This account was deleted</h1>
      <p className="text-muted">
        The account was permanently deleted on <Instant ms={deletedAtMs} />. Its keys are revoked and its
        links are disabled. The ledger is retained for accounting.
      </p>
      <p className="text-muted">
        To use Holdfast again, sign out and sign up with a different email address.
      </p>
      <Button look="primary" onClick={() => void signOut(SIGN_OUT_HREF)}>
        Sign out
      </Button>
    </div>
  );
}

/** Shown in a browser alone, whose address has the filters that were chosen since the page came (`useTextFilter`). */
function SessionOver() {
  const href = signInHref(usePathname(), window.location.search.slice(1));
  return (
    <div role="alert" className="flex flex-col items-start gap-3">
      <h1 className="text-xl font-semibold">Your session has ended</h1>
      <p className="text-muted">Sign in again to continue.</p>
      <a href={href} className={buttonClass("primary")}>
        Sign in
      </a>
    </div>
  );
}
