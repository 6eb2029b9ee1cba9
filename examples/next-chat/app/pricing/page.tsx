import { headers } from "next/headers";
import { redirect } from "next/navigation";
import type { ReactNode } from "react";
import { choosePlan, offersFor } from "../../lib/billing";
import { currentUser, signIn } from "../../lib/user";
import { Refresh } from "./refresh";

async function choose(form: FormData): Promise<void> {
  "use server";
  redirect(await choosePlan(await signIn(), form.get("plan"), `${(await headers()).get("origin")}/pricing`));
}

export default async function PricingPage(): Promise<ReactNode> {
  const { plans } = await offersFor(await currentUser());
  const isLeaving = plans.some(
    ({ startsAt, unavailable }) => startsAt !== null || unavailable?.code === "change_scheduled",
  );
  return (
    <>
      <h1>Pricing</h1>
      <form action={choose} className="row">
        {plans.map(
          ({
            key,
            name,
            description,
            terms,
            relation,
            startsAt,
            wouldStartAt,
            unavailable,
            estimatedCharge,
            currency,
          }) => (
            <section key={key} aria-label={name}>
              <h2>{name}</h2>
              <p>
                {description} {terms}
              </p>
              {relation === "current" && <p>Your plan</p>}
              {startsAt && <p>Starts on {startsAt.slice(0, 10)}</p>}
              {wouldStartAt && <p>This plan would start on {wouldStartAt.slice(0, 10)}.</p>}
              {estimatedCharge && (
                <p>
                  Your card is charged about {estimatedCharge} {currency} now.
                </p>
              )}
              {unavailable && <p>{unavailable.message}</p>}
              {unavailable?.code === "payment_overdue" && (
                <button name="plan" value={key}>
                  Pay the invoice
                </button>
              )}
              {!unavailable && !startsAt && (relation !== "current" || isLeaving) && (
                <button name="plan" value={key}>
                  {relation === "current" ? "Keep" : "Choose"} {name}
                </button>
              )}
            </section>
          ),
        )}
      </form>
      <Refresh />
    </>
  );
}
