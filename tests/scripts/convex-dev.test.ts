import { mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { devEnvironment, devSetupError } from "../../scripts/stack/convex-dev.ts";
import { readEnvFile } from "../../scripts/stack/env-file.ts";
import { resolveKindeSettings } from "../../scripts/stack/kinde.ts";
import { openSecrets } from "../../scripts/stack/secrets.ts";

const DEV_URL = "http://127.0.0.1:3210";

let folder = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "holdfast-dev-"));
  return () => rmSync(folder, { recursive: true });
});

test("the deployment comes from .env.local unless the environment sets one", () => {
  expect(devEnvironment(folder, {})["CONVEX_URL"]).toBe("");
  const deployment = "CONVEX_DEPLOYMENT=dev:otter-1 # team: acme, project: app\n";
  writeFileSync(join(folder, ".env.local"), deployment);
  expect(() => devEnvironment(folder, {})).toThrow("NEXT_PUBLIC_CONVEX_URL");
  writeFileSync(join(folder, ".env.local"), `${deployment}\nNEXT_PUBLIC_CONVEX_URL=${DEV_URL}\n`);
  expect(devEnvironment(folder, {})["CONVEX_URL"]).toBe(DEV_URL);
  expect(devEnvironment(folder, { CONVEX_URL: "" })["CONVEX_URL"]).toBe("");
});

test("a deployment without variables gets them from a private file", () => {
  const secrets = openSecrets(folder);
  const kinde = resolveKindeSettings({
    env: {},
    secrets,
    host: "127.0.0.1",
    port: 3000,
    kindePort: 3220,
    convexUrl: DEV_URL,
  });
  const { message } = devSetupError(
    folder,
    { HOLDFAST_CUSTOMER_TYPE: "organization" },
    secrets,
    kinde,
    new Error("refused"),
  );
  const file = message.split("--from-file ")[1]!;
  expect(readEnvFile(file)).toMatchObject({
    HOLDFAST_SERVER_SECRETS: secrets.serverSecret,
    KINDE_ISSUER_URL: kinde.issuerUrl,
    HOLDFAST_CUSTOMER_TYPE: "organization",
  });
  expect(statSync(file).mode & 0o077).toBe(0);
  expect(message).not.toContain(secrets.serverSecret);
});
