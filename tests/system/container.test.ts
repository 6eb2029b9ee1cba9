import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { REQUEST_TIMEOUTS } from "../../lib/server/http/node-http.ts";
import { freePort } from "../../scripts/stack/ports.ts";
import { hasCaddy, runCaddy } from "../helpers/caddy.ts";
import { runStack, tempFolder } from "../helpers/running-stack.ts";
import { send } from "../lib/emulators/kinde/calls.ts";
import { runScript } from "../scripts/run-script.ts";

/** The image's health check and its command. */
const [HEALTH_CHECK, COMMAND] = Array.from(
  readFileSync("Dockerfile", "utf8").matchAll(/CMD (\[.*)/g),
  ([, json]) => JSON.parse(json!) as string[],
);

test.skipIf(!hasCaddy)("Caddy closes an idle connection before Holdfast does", () => {
  const { stdout } = spawnSync("caddy", ["adapt", "--config", "deploy/Caddyfile"], {
    encoding: "utf8",
    env: { ...process.env, DOMAIN: "localhost" },
  });
  const idleNs = Number(/"idle_timeout":(\d+)/.exec(stdout)?.[1]);
  expect(idleNs / 1e6).toBeLessThan(REQUEST_TIMEOUTS.keepAliveTimeout);
});

test.skipIf(!hasCaddy)(
  "the image's command behind its Caddyfile passes the health check and the doctor",
  { timeout: 900_000 },
  async () => {
    const dataDir = join(tempFolder(), "data");
    const [httpPort, tlsPort] = [await freePort(), await freePort()];
    const env = { KINDE_SITE_URL: `https://localhost:${tlsPort}`, HOLDFAST_TRUSTED_PROXIES: "1" };
    const flags = COMMAND!.slice(1).map((word) => word.replace("0.0.0.0", "127.0.0.1"));
    const stack = await runStack(dataDir, flags, env);
    const { port } = stack.ports;

    const caddy = runCaddy("localhost", port, [`http_port ${httpPort}`, `https_port ${tlsPort}`]);
    await expect.poll(caddy.log).toContain("certificate obtained successfully");

    const typed = await send(`http://localhost:${httpPort}/launch`);
    expect(typed.headers.get("location")).toMatch(/^https:\/\/localhost(?::\d+)?\/launch$/);
    const doctor = await runScript(["scripts/doctor.ts", "--standalone", "--data-dir", dataDir], {
      ...env,
      KINDE_ISSUER_URL: "",
      CONVEX_URL: "",
      NODE_EXTRA_CA_CERTS: join(caddy.folder, "caddy/pki/authorities/local/root.crt"),
    });
    expect(doctor).toMatchObject({ status: 0, stdout: expect.stringContaining("6 ok, 0 failed") });

    const check = async () =>
      (await runScript(HEALTH_CHECK!.slice(1).map((word) => word.replace("3000", String(port))))).status;
    expect(await check()).toBe(0);
    await stack.stop();
    expect(await check()).toBe(1);
  },
);
