import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { tempFolder } from "./running-stack.ts";

/** Whether to run the tests that need Caddy. Always true in CI, so that the tests fail there if Caddy is missing. */
export const hasCaddy: boolean = Boolean(process.env["CI"]) || spawnSync("caddy", ["version"]).status === 0;

/**
 * Runs deploy/Caddyfile on loopback, in front of `appPort`, until the test ends. Caddy keeps its files in `folder`, and
 * may not be listening yet when this returns.
 */
export function runCaddy(
  domain: string,
  appPort: number,
  moreOptions: readonly string[] = [],
): { folder: string; log: () => string } {
  const folder = tempFolder();
  const options = ["admin off", "skip_install_trust", "default_bind 127.0.0.1", ...moreOptions];
  const site = readFileSync("deploy/Caddyfile", "utf8").replace("holdfast:3000", `127.0.0.1:${appPort}`);
  writeFileSync(join(folder, "Caddyfile"), `{\n${options.join("\n")}\n}\n${site}`);
  const caddy = spawn("caddy", ["run"], {
    cwd: folder,
    env: { ...process.env, DOMAIN: domain, XDG_DATA_HOME: folder, XDG_CONFIG_HOME: folder },
    stdio: ["ignore", "ignore", "pipe"],
  });
  const ended = once(caddy, "close");
  onTestFinished(async () => {
    caddy.kill();
    await ended;
  });
  let log = "";
  caddy.stderr.on("data", (chunk) => (log += String(chunk)));
  return { folder, log: () => log };
}
