import { expect, test } from "vitest";
import { dashboardHelpers } from "../../helpers/dashboard.ts";
import { openPricedProduct } from "../../helpers/pricing.ts";

test("an operator ends a kept job once, which bills its charges and lets its customer be deleted", async () => {
  const { hold, settle, acme, usage, backend, service, customer } = await openPricedProduct({
    limits: { tokens: 30 },
  });
  const video = await hold(20, { keepForMs: 86_400_000 });
  await acme(`POST /jobs/${video.job.id}/charge`, { fence: 1, step: 1, units: 3 });
  const end = ({ accountId }: { accountId: string }) =>
    backend.mutation("dashboard/jobs:end", {
      ...dashboardHelpers(backend).keys,
      accountId,
      jobId: video.job.id,
    });
  const other = await customer("other", { plan: "pro" });
  await expect(end(await other("GET /usage"))).rejects.toThrow(/no such job/);

  for (let count = 0; count < 2; count++) expect(await end(await usage())).toEqual({ usedUnits: 3 });
  expect((await settle(video, 14)).job).toMatchObject({ status: "cancelled", lateUnits: 11 });
  expect(await usage()).toMatchObject({ usedUnits: 3, heldUnits: 0 });
  const log = await backend.readAll<{ _id: string; _creationTime: number; action: string }>("audit");
  expect(log.filter(({ action }) => action === "job_ended")).toHaveLength(1);
  expect(await service("DELETE /customers/acme")).toMatchObject({ status: 200 });
});

test("ending a job reports the units that were billed, if an expired grant waives its charges", async () => {
  const { hold, settle, grant, acme, usage, backend } = await openPricedProduct({ limits: { tokens: 10 } });
  const { job } = await hold(10, { keepForMs: 600_000 });
  await acme(`POST /jobs/${job.id}/charge`, { fence: 1, step: 1, units: 10 });
  await grant("pack", 4, { expiresAtMs: backend.nowMs() + 1_000 });
  await settle(await hold(4), 4);
  await backend.advanceMs(2_000);
  const args = { ...dashboardHelpers(backend).keys, accountId: (await usage()).accountId, jobId: job.id };
  const ended = await backend.mutation("dashboard/jobs:end", args);
  expect([ended, (await acme(`GET /jobs/${job.id}`)).job]).toMatchObject([
    { usedUnits: 6 },
    { usedUnits: 6 },
  ]);
});
