"use client";

import { useQuery } from "convex/react";
import type { FunctionReturnType } from "convex/server";
import type { ReactNode } from "react";
import { api } from "../../../convex/_generated/api";
import { ButtonLink } from "../../components/ui/button.tsx";
import { Panel, ScreenHeader } from "../../components/ui/panel.tsx";
import { LoadingNote, Placeholder } from "../../components/ui/states.tsx";
import { LocalTimestamp, TimeZoneName } from "../../components/ui/time.tsx";
import { BillingPermissionNotice, useCanManageBilling } from "../billing-permission.tsx";
import { DeleteAccount } from "./delete-account.tsx";
import { ExportData } from "./export-data.tsx";
import { useKindePlanName } from "../../components/billing/kinde-plans.tsx";
import { currentPlanKey } from "../../components/billing/plans.ts";

export type AccountDeletionInfo = FunctionReturnType<typeof api.accountDeletion.standing>;

/** The customer's profile, with data export and account deletion. */
export function AccountScreen({ signInName }: { signInName: string }) {
  const planName = useKindePlanName();
  const standing = useQuery(api.accountDeletion.standing, {});
  const me = useQuery(api.signIn.me, {});
  const canManage = useCanManageBilling();
  return (
    <>
      <ScreenHeader title="Your data">
        View your profile, export your data or delete your account.
      </ScreenHeader>
      <Panel
        id="who"
        title="Profile"
        aside={
          <ButtonLink href="/app/plan" size="sm">
            Plan and prices
          </ButtonLink>
        }
      >
        {standing === undefined && <LoadingNote what="your account" />}
        <dl className="grid gap-x-8 gap-y-4 text-sm sm:grid-cols-2 lg:grid-cols-3">
          <Fact name="Name">{standing && nameOf(standing, signInName)}</Fact>
          <Fact name="Email">{standing && (standing.email ?? "Not provided")}</Fact>
          <Fact name="Plan">{me ? planName(currentPlanKey(me)) : undefined}</Fact>
          <Fact name="Customer since">{standing && <LocalTimestamp ms={standing.createdAtMs} />}</Fact>
          <Fact name="Browser time zone">
            <TimeZoneName />
          </Fact>
          <Fact name="Account ID">
            {standing && <span className="font-mono text-xs">{standing.id}</span>}
          </Fact>
        </dl>
        <p className="text-sm text-muted">
          Change your name and email at your sign-in provider. They update here with the next billing event.
        </p>
      </Panel>
      <ExportData />
      <BillingPermissionNotice action="delete the account" />
      {standing !== undefined && canManage && <DeleteAccount standing={standing} />}
    </>
  );
}

/**
 * Returns the name to show. A user who signed up without a name is named by their email address, which already has its
 * own field, so the result is then "Not provided".
 */
function nameOf({ name, email }: AccountDeletionInfo, signInName: string): string {
  const known = signInName === "" ? name : signInName;
  return known === email ? "Not provided" : known;
}

/** A labelled value. A placeholder reserves its space while it loads. */
function Fact({ name, children }: { name: string; children: ReactNode }) {
  return (
    <div className="flex min-w-0 flex-col gap-0.5">
      <dt className="text-muted">{name}</dt>
      <dd className="font-medium break-all">{children ?? <Placeholder />}</dd>
    </div>
  );
}
