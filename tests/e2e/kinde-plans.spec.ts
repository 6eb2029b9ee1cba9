import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "@playwright/test";
import { chooseCatalogue } from "../../lib/emulators/kinde/catalogue.ts";
import { startTempStack } from "../../scripts/support/temp/stack.ts";
import { signUp, startJob } from "./stack.ts";

const TRIAL = { key: "trial", name: "Trial", fee: "0", tokens: 700 };
const MAX = {
  key: "max",
  name: "Max",
  fee: "19.5",
  tokens: null,
  clickPrice: "0.003",
  description: "<b>All</b>",
};

test("the customer app offers the configured plans, and a customer keeps one that is unlisted", async ({
  page,
}) => {
  test.setTimeout(240_000);
  const folder = mkdtempSync(join(tmpdir(), "plans-"));
  const env = {
    HOLDFAST_KINDE_PLANS: JSON.stringify([TRIAL, MAX]),
    HOLDFAST_ALLOWANCES: "trial=3,max=0",
    HOLDFAST_CURRENCY: "EUR",
  };
  let stack = await startTempStack(join(folder, "data"), { env });
  try {
    await signUp(page, stack, { target: "/app/plan" });
    const current = page.getByRole("region", { name: "Your plan" });
    await expect(current).toContainText(/Trial.*of 700/);
    await expect(page.getByRole("listitem", { name: "Max" })).toHaveText(
      "Max€19.50 per monthUnlimited tokens per cycle0 reminder credits per monthUnlimited clicks, €0.003 each<b>All</b>",
    );

    await stack.stop();
    const file = join(folder, "catalogue.json");
    const { signUpPlan, plans } = chooseCatalogue(undefined, env);
    writeFileSync(file, JSON.stringify({ signUpPlan, plans }));
    const unlisted = { ...env, HOLDFAST_KINDE_PLANS: JSON.stringify([MAX]), KINDE_EMULATOR_CATALOGUE: file };
    stack = await startTempStack(join(folder, "data"), { env: unlisted, ports: stack.ports });
    await page.reload();
    await expect(current).toContainText(/trial.*of 700.*Your plan is not listed here/);
    await page.goto(`${stack.siteUrl}/app/jobs`);
    await startJob(page, { units: 700, stepUnits: 100 });
    await expect(page.getByRole("region", { name: "Running and just finished" })).toBeVisible();
  } finally {
    await stack.stop();
    rmSync(folder, { recursive: true, force: true });
  }
});
