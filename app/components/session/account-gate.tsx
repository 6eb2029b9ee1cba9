"use client";

import { useAction, useConvexAuth, useQueries } from "convex/react";
import { usePathname } from "next/navigation";
import { type ReactNode, useEffect, useRef, useState } from "react";
import { api } from "../../../convex/_generated/api";
import { PAY_HREF } from "./portal-page.ts";
import { FeatureLoader } from "../billing/use-features.ts";
import { Button, buttonClass, ButtonLink } from "../ui/button.tsx";
import { Notice } from "../ui/notice.tsx";
import { signInHref } from "./sign-in-href.ts";
import { SIGN_OUT_HREF } from "./sign-out.tsx";
import { signOut } from "./session-token.ts";
import { useMe } from "./use-me.ts";
import { Loading } from "../ui/states.tsx";
import { LocalTimestamp } from "../ui/time.tsx";
import { PLAN_PATH } from "./plan-before.ts";

/**
 * Renders its children once the user's account exists. On the first sign-in, whichever tab is first creates the
 * account.
 */
export function AccountGate({ home, children }: { home: "/app" | "/ops"; children: ReactNode }) {
  const { me, hasEnded } = useMe();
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

  if (hasEnded) return <SessionOver />;
  // An operator can use the dashboard even if their own customer account was deleted.
  if (me && (me.deletedAtMs === null || home === "/ops")) {
    return (
      <>
        {home === "/app" && me.overdueSinceMs !== null && <InvoiceOverdue sinceMs={me.overdueSinceMs} />}
        {home === "/app" && me.hasNoPlan && <NoPlan />}
        <FeatureLoader />
        {children}
      </>
    );
  }
  if (me) return <AccountDeleted deletedAtMs={me.deletedAtMs ?? 0} />;
  if (isMissing && hasFailed) {
    return (
      <Notice
        isAnnounced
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

/** Renders the dashboard while the operator key's session is valid. */
export function OperatorGate({ children }: { children: ReactNode }): ReactNode {
  const { isLoading, isAuthenticated } = useConvexAuth();
  const { session }: { session?: unknown } = useQueries(isAuthenticated ? VERIFY_SESSION : NO_QUERIES);
  if ((!isLoading && !isAuthenticated) || session instanceof Error) return <SessionOver />;
  return session === undefined ? (
    <Loading what="the dashboard" rows={6} />
  ) : (
    <>
      <FeatureLoader />
      {children}
    </>
  );
}

function NoPlan(): ReactNode {
  const isOnPlans = usePathname() === PLAN_PATH;
  return (
    <Notice
      tone="warn"
      title="You have no plan"
      next={
        isOnPlans ? undefined : (
          <ButtonLink href={PLAN_PATH} size="sm">
            Choose a plan
          </ButtonLink>
        )
      }
    >
      Choose a plan to get a monthly limit for your jobs.
    </Notice>
  );
}

/** A banner on every customer screen, so that the customer learns of an overdue invoice before a job is refused. */
function InvoiceOverdue({ sinceMs }: { sinceMs: number }) {
  return (
    <Notice
      isAnnounced
      tone="warn"
      title="An invoice is overdue"
      next={
        <a href={PAY_HREF} className={buttonClass("secondary", "sm")}>
          Pay invoice
        </a>
      }
    >
      Overdue since <LocalTimestamp ms={sinceMs} />. Running jobs continue, but new jobs may be refused until
      the billing provider confirms payment.
    </Notice>
  );
}

/** Shown to a user who signs in after deleting their account. The same sign-in can never reopen the account. */
function AccountDeleted({ deletedAtMs }: { deletedAtMs: number }) {
  return (
    <div role="alert" className="flex max-w-xl flex-col items-start gap-3">
      <h1 className="text-2xl font-semibold tracking-tight">This account was deleted</h1>
      <p className="text-muted">
        The account was permanently deleted on <LocalTimestamp ms={deletedAtMs} />. Its keys are revoked and
        its short links are disabled. The ledger is retained for accounting.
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

/**
 * Asks the user to sign in again, and then return to this page. The query string comes from `window.location`, which
 * includes the filters chosen since the page loaded (see `useTextFilter`). Using `window` is safe because this
 * component renders only in the browser.
 */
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
