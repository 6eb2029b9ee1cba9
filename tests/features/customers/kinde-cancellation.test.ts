import { expect, onTestFinished, test } from "vitest";
import { portalStatusOf } from "../../../app/billing/usage/status.ts";
import { currentPlanKey } from "../../../app/components/billing/plans.ts";
import { MINUTE_MS } from "../../../lib/shared/durations.ts";
import { customerEvent, deliverToInbox, FREE, PRO } from "../../helpers/inbox.ts";
import { openKindeLedger } from "../../helpers/kinde-ledger.ts";
import { controlCaller } from "../../lib/emulators/kinde/calls.ts";

test.each([
  [FREE, "its webhooks", 10_000],
  [PRO, "its webhooks", 100_000],
  [PRO, "no webhooks", 100_000],
])(
  "a customer that cancels %s, with %s, has no plan until it chooses one",
  async (key, webhooks, limitUnits) => {
    const kinde = await openKindeLedger();
    onTestFinished(() => kinde.close());
    const { backend, accountId, customer, ledger } = kinde;
    const user = backend.as({ subject: customer.userId });
    const agreementId = key === FREE ? customer.agreementId : (await kinde.changePlan(key)).json.agreement.id;
    const announce = async (type: string) => {
      const data = {
        user_id: customer.userId,
        customer_id: customer.customerId,
        agreement_id: agreementId,
        plan: { key },
      };
      if (webhooks === "no webhooks") await kinde.signIn();
      else
        await deliverToInbox(
          backend,
          customerEvent(type, type, new Date(backend.nowMs()).toISOString(), data),
        );
      await backend.advanceMs(0);
    };
    const screens = async () => ({
      own: currentPlanKey(await user.query("signIn:me", {})),
      hosted: portalStatusOf(await user.query("portal:usage", {}), String).name,
      usage: await user.query("gate:usage", {}),
      operator: await ledger.operator.query("dashboard/customerUsage:standing", { accountId }),
    });
    await announce("plan_assigned");
    await kinde.signIn();
    const { job } = await user.mutation<{ job: { id: string } }>("gate:admit", { key: "k", units: 9 });
    await user.mutation("gate:settle", { jobId: job.id, usedUnits: 9, outcome: "completed" });
    await kinde.advance(2 * MINUTE_MS);
    expect(await screens()).toMatchObject({
      hosted: "Active",
      usage: { limit: { limitUnits } },
      operator: { planKey: key },
    });

    await controlCaller(kinde.emulator.url)(
      `/control/users/${customer.userId}/agreement`,
      undefined,
      "DELETE",
    );
    await announce("agreement_cancelled");
    expect(await screens()).toMatchObject({
      own: null,
      hosted: "No plan",
      usage: { limit: { limitUnits: 0 } },
    });

    // By now, the limit that was read is too old for the gate.
    await kinde.advance(11 * MINUTE_MS);
    expect(await screens()).toMatchObject({
      own: null,
      hosted: "No plan",
      operator: { planKey: null, status: "no_plan", gauge: null },
    });

    // The events of the new plan are lost.
    await kinde.changePlan(FREE);
    await kinde.signIn();
    expect(await screens()).toMatchObject({
      own: FREE,
      hosted: "Active",
      operator: { planKey: FREE, status: "active" },
    });
  },
);
