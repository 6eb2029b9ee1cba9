"use client";

import { useMutation, useQuery } from "convex/react";
import { type ReactNode, useState } from "react";
import { api } from "../../../../convex/_generated/api";
import { Button } from "../../../components/button.tsx";
import { FormDialog, formText } from "../../../components/form-dialog.tsx";
import { toast } from "../../../components/toast.tsx";
import { PlanField } from "../add-customer.tsx";

export function ChangePlan({ accountId, planKey }: { accountId: string; planKey: string | null }): ReactNode {
  const changePlan = useMutation(api.screensCustomers.changePlan);
  const plans = useQuery(api.catalog.plans, {})?.plans;
  const [isOpen, setIsOpen] = useState(false);

  async function submit(form: FormData): Promise<null> {
    const plan = formText(form, "plan") || null;
    await changePlan({ accountId, plan });
    if (plan !== planKey) toast.done("Plan changed");
    return null;
  }

  return (
    <>
      <Button disabled={plans === undefined} onClick={() => setIsOpen(true)}>
        Change plan
      </Button>
      <FormDialog title="Change plan" isOpen={isOpen} onClose={() => setIsOpen(false)} submit={submit}>
        <PlanField
          plans={plans ?? []}
          planKey={planKey ?? ""}
          hint="The new limits apply now. Earlier usage keeps its plan's price and counts toward them. Overrides stay."
        />
      </FormDialog>
    </>
  );
}
