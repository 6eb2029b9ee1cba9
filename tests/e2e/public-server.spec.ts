// One server as docs/deployment.md sets it up: real nginx with TLS on loopback, under another host name.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { userInfo } from "node:os";
import { join } from "node:path";
import { expect, test } from "@playwright/test";
import config from "../../playwright.config.ts";
import { freePort } from "../../scripts/stack/ports.ts";
import { backupKeyOf } from "../../scripts/stack/processes.ts";
import { openSecrets } from "../../scripts/stack/secrets.ts";
import { withServers } from "../../scripts/stack/servers.ts";
import { ROOT } from "../../scripts/support/root.ts";
import { withTempFolder } from "../../scripts/support/temp/engine.ts";
import { freePorts, startTempStack } from "../../scripts/support/temp/stack.ts";
import { startProcess } from "../kinde-emulator/emulator-process.ts";
import { EMULATOR_ENV } from "../kinde-emulator/emulator-server.ts";
import { figure, signUp, startJob } from "./stack.ts";

const HOST = "app.holdfast.test";
const PRIVATE_PATHS = [
  "/api/backup",
  "/api/query",
  "/api/mutation",
  "/api/function",
  "/api/run/ops/runStep",
  "/public/sync",
  "/control/users",
  "/oauth2/token",
];

const { args = [], ...launchOptions } = config.use?.launchOptions ?? {};
test.use({
  ignoreHTTPSErrors: true,
  launchOptions: {
    ...launchOptions,
    args: ["--no-proxy-server", ...args.map((arg) => arg.replace("=MAP", `=MAP ${HOST} 127.0.0.1, MAP`))],
  },
});

/** Runs the guide's configuration with this test's ports and certificate. */
async function startNginx(folder: string, tlsPort: number, httpPort: number, appPort: number) {
  const certificate = `req -x509 -newkey rsa:2048 -nodes -days 1 -subj /CN=${HOST} -keyout privkey.pem -out fullchain.pem`;
  execFileSync("openssl", certificate.split(" "), { cwd: folder, stdio: "pipe" });
  const site = /```nginx\n([^`]+)```/
    .exec(readFileSync(join(ROOT, "docs/deployment.md"), "utf8"))![1]!
    .replaceAll("/etc/letsencrypt/live/app.example.com", folder)
    .replaceAll("app.example.com", HOST)
    .replace("listen 80", `listen 127.0.0.1:${httpPort}`)
    .replace("127.0.0.1:3000", `127.0.0.1:${appPort}`)
    .replace("listen 443", `listen 127.0.0.1:${tlsPort}`);
  const temp = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
    (name) => `${name}_temp_path ${name};`,
  );
  const user = userInfo().uid === 0 ? "user root;" : "";
  const file = join(folder, "nginx.conf");
  writeFileSync(
    file,
    `${user} daemon off; pid nginx.pid; error_log stderr; events {} http { access_log off; ${temp.join("")} ${site} }`,
  );
  const env = { ...process.env, PATH: `${process.env["PATH"]}:/usr/sbin` };
  const nginx = spawn("nginx", ["-p", folder, "-c", file, "-e", "stderr"], {
    env,
    stdio: ["ignore", "ignore", "inherit"],
  });
  await once(nginx, "spawn");
  const ended = once(nginx, "close");
  return {
    async stop() {
      nginx.kill();
      await ended;
    },
  };
}

test("a remote browser signs in and gets live updates, and admin paths stay private", async ({
  page,
  context,
}) => {
  test.setTimeout(600_000);
  const ports = await freePorts();
  const tlsPort = await freePort();
  const httpPort = await freePort();
  const siteUrl = `https://${HOST}:${tlsPort}`;
  await withTempFolder((folder) =>
    withServers(async (started) => {
      await started(startNginx(folder, tlsPort, httpPort, ports.port));
      // A separate emulator plays the tenant. The stack knows it only by its settings.
      const settings = { ...EMULATOR_ENV, KINDE_SITE_URL: siteUrl };
      const starting = startProcess({ "data-file": join(folder, "tenant.sqlite") }, settings);
      const tenant = await started(
        starting.then((emulator) => ({ url: emulator.url, stop: () => emulator.kill() })),
      );
      const env = { ...settings, KINDE_ISSUER_URL: tenant.url, HOLDFAST_TRUSTED_PROXIES: "1" };
      const stack = await started(startTempStack(join(folder, "data"), { ports, env }));

      const typed = await fetch(`http://127.0.0.1:${httpPort}/launch?ref=poster`, { redirect: "manual" });
      expect([typed.status, typed.headers.get("location")]).toEqual([
        308,
        `https://${HOST}/launch?ref=poster`,
      ]);

      const sockets = new Set<string>();
      page.on("websocket", (socket) => sockets.add(new URL(socket.url()).origin));
      await signUp(page, { ...stack, siteUrl });
      await expect(figure(page, "Used")).toHaveText("0");
      const otherTab = await context.newPage();
      await otherTab.goto(`${siteUrl}/app/jobs`);
      await startJob(otherTab, { units: 700, stepUnits: 700, steps: 1 });
      await expect(figure(page, "Used")).toHaveText("700");
      expect([...sockets]).toEqual([`wss://${HOST}:${tlsPort}`]);

      const authorization = `Bearer ${backupKeyOf(openSecrets(join(folder, "data")))}`;
      for (const path of PRIVATE_PATHS) {
        const init = {
          method: "POST",
          headers: { authorization, "content-type": "application/json" },
          body: "{}",
        };
        const status = await page.evaluate(async (sent) => (await fetch(sent.path, sent.init)).status, {
          path,
          init,
        });
        expect(status, path).toBe(404);
      }
      expect(await stack.stop()).toBe(0);
    }),
  );
});
