/** @module-tag slow */
import { afterAll, expect, test, vi } from "vitest";

afterAll(() => vi.unstubAllEnvs());

/** The variables that docs/configuration.md requires for the web server, and no others. */
const LISTED = {
  KINDE_ISSUER_URL: "https://acme.kinde.com",
  KINDE_CLIENT_ID: "web",
  KINDE_CLIENT_SECRET: "s".repeat(48),
  KINDE_SITE_URL: "https://app.example",
  CONVEX_URL: "https://happy-otter-1.convex.cloud",
  HOLDFAST_SERVER_SECRET: "5e".repeat(32),
};

test("a bare `next start` can sign users in with only the documented variables", async () => {
  for (const [name, value] of Object.entries(LISTED)) vi.stubEnv(name, value);
  const { exitOnInvalidSettings } = await import("../../../../lib/server/start-check.ts");
  const exit = vi.fn<NodeJS.Process["exit"]>();
  exitOnInvalidSettings({ env: process.env, stderr: process.stderr, exit });
  expect(exit).not.toHaveBeenCalled();

  await import("../../../../app/session.ts");
  // Check the settings that the library has loaded. It exposes them only through this internal module.
  const library = new URL("../../../../node_modules/@kinde-oss/kinde-auth-nextjs/dist/", import.meta.url);
  const { config }: { config: unknown } = await import(new URL("src/config/index.es.js", library).href);
  expect(config).toMatchObject({
    audience: ["convex"],
    postLoginRedirectURL: "https://app.example/app",
    postLogoutRedirectURL: "https://app.example",
  });
});
