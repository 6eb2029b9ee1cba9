// An edit of a plan with more customers or history than one transaction reads.
import { expect, onTestFinished, test, vi } from "vitest";
import { CUSTOMERS_READ_MAX } from "../../../../convex/model/catalog/pendingEdits.ts";
import { LimitCounters } from "../../../../lib/local-convex/limits.ts";
import { DAY_MS } from "../../../../lib/shared/durations.ts";
import { dashboardHelpers } from "../../../helpers/dashboard.ts";
import { fee, limit, openSeller, price, type Seller } from "./seller.ts";

async function copyLast({ backend }: Seller, table: string, times: number, fields: object = {}) {
  const { _id, _creationTime, ...row } = (await backend.readAll(table)).at(-1)!;
  await backend.mutation("testRows:insert", { table, row: { ...row, ...fields }, times });
}

test("a limit of 0 applies after 1,000 edits that wait", { tags: ["slow"] }, async () => {
  const seller = await openSeller();
  const acme = await seller.onStatements("starter");
  await seller.edit("starter", fee("30"));
  await copyLast(seller, "earlierTerms", 1000);
  await seller.edit("starter", limit(0));
  expect(await acme.room()).toBe(0);
});

test(
  "a customer beyond those that are read keeps its price, and counts say so",
  { tags: ["slow"] },
  async () => {
    const seller = await openSeller();
    const { onStatements, edit, backend } = seller;
    await onStatements("metered", {}, "first");
    const joinsLater = { planChangedAtMs: backend.nowMs() + DAY_MS, externalId: undefined };
    await backend.patchRow((await backend.readAll("accounts"))[0]!._id, joinsLater);
    await copyLast(seller, "accounts", CUSTOMERS_READ_MAX);
    const acme = await onStatements("metered");
    await acme.spend(1000);
    await edit("metered", price("0.50"));
    expect(await edit("metered", price("0.14"))).toMatchObject({ effective: "next_cycle" });
    expect(await acme.total()).toBe("50.00");
    expect(
      await dashboardHelpers(backend).query("dashboard/plan:waitingEdits", { key: "metered" }),
    ).toMatchObject([{ hasMore: true }, { hasMore: true }]);
    const { effects } = await edit("metered", limit(0));
    expect(effects.at(-1).message).toContain("at least 2,000 customers");
  },
);

test("subscribers whose prices are not read are not counted", { tags: ["slow"] }, async () => {
  const seller = await openSeller();
  await seller.subscriber("starter", {}, "first");
  await copyLast(seller, "accounts", 250, { externalId: undefined });
  await seller.edit("starter", price("0.06"));
  await seller.subscriber("starter", {}, "second");
  await seller.edit("starter", fee("2"));
  await seller.subscriber("starter", {}, "third");
  const { effects } = await seller.edit("starter", { ...fee("30"), ...price("0.07") });
  expect(effects[2].message).toMatch(
    /^At least 250 subscribers keep tokens at \$0.05 each and \$20, .*\$2\.$/,
  );
});

test("a rise waits for a customer whose move to the plan is due, but not stored", async () => {
  const { onStatements, edit, backend, tick } = await openSeller();
  const acme = await onStatements("free");
  await acme.put({ nextPlan: { plan: "metered", at: "cycle_end" } });
  await backend.mutation("testRows:cancelScheduled");
  await tick(31 * DAY_MS);
  await acme.spend(1000);
  await edit("metered", price("0.50"));
  expect(await acme.total()).toBe("50.00");
});

test("a dry run reads its plan's customers once", async () => {
  const seller = await openSeller();
  await seller.onStatements("starter");
  await copyLast(seller, "accounts", 300, { externalId: undefined });
  await seller.backend.engine.settled();
  const reads = vi.spyOn(LimitCounters.prototype, "countRead");
  onTestFinished(() => reads.mockRestore());
  const { preview } = await seller.operator("PATCH /plans/starter", { flags: { sso: true }, dryRun: true });
  expect(preview.customers).toBe(301);
  expect(reads.mock.calls.length).toBeLessThan(400);
});
