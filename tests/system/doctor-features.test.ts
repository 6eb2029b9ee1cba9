import { expect, onTestFinished, test } from "vitest";
import type { DoctorStep } from "../../lib/doctor/report.ts";
import { runStack, tempFolder } from "../helpers/running-stack.ts";
import { runDoctorCommand } from "../lib/doctor/doctor-run.ts";
import { addCustomer } from "../lib/emulators/kinde/calls.ts";
import { openEmulator } from "../lib/emulators/kinde/emulator-server.ts";

test("the doctor knows a seller's own features on the embedded engine", { timeout: 120_000 }, async () => {
  const features = [{ key: "images", name: "Images", limit: 10, metered: true, unitAmountCents: 0 }];
  const plan = { key: "customer_free_plan", name: "Free", monthlyPriceCents: 0, features };
  const emulator = await openEmulator({ catalogue: { signUpPlan: plan.key, plans: [plan] } });
  onTestFinished(() => emulator.close());
  await addCustomer(emulator.url, "ann@example.com");
  const dataDir = tempFolder();
  const stack = await runStack(dataDir, ["--api-only"]);
  const checkPlans = async (): Promise<DoctorStep | undefined> => {
    const env = { KINDE_ISSUER_URL: emulator.url, KINDE_SITE_URL: stack.url };
    const { stdout } = await runDoctorCommand(env, ["--json", "--data-dir", dataDir]);
    return JSON.parse(stdout).steps.find(({ name }: DoctorStep) => name === "plans and features");
  };
  expect(await checkPlans()).toMatchObject({ fault: "feature_missing" });
  await stack.operator("/features/images", { name: "Images" }, "PUT");
  expect(await checkPlans()).toMatchObject({ kind: "ok" });
});
