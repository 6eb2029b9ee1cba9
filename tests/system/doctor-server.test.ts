import { request } from "node:http";
import { expect, onTestFinished, test } from "vitest";
import type { DoctorStep } from "../../lib/doctor/report.ts";
import { openSecrets } from "../../scripts/stack/secrets.ts";
import { startStandInServer } from "../lib/doctor/stand-in-server.ts";
import { runStack, tempFolder } from "../helpers/running-stack.ts";
import { runScript } from "../scripts/run-script.ts";

/** The timeout is long because the first start may build the app. */
const OPTIONS = { timeout: 900_000 };

/** Starts a proxy that appends to X-Forwarded-For, as nginx does, and records whether a key passed through. */
async function proxyTo(target: string) {
  const seen = { key: false };
  const proxy = await startStandInServer((incoming, outgoing) => {
    const { method, headers, url } = incoming;
    seen.key ||= headers.authorization !== undefined;
    const forwarded = [headers["x-forwarded-for"] ?? [], "127.0.0.1"].flat().join(", ");
    const options = { method, headers: { ...headers, "x-forwarded-for": forwarded } };
    incoming.pipe(
      request(target + url, options, (answer) =>
        answer.pipe(outgoing.writeHead(answer.statusCode!, answer.headers)),
      ),
    );
  });
  onTestFinished(() => proxy.close());
  return { url: proxy.url, seen };
}

/**
 * Runs the doctor, and returns its exit code followed by the fault of each failed step. The doctor's own environment is
 * always valid.
 */
async function doctor(flag: string, siteUrl: string, dataDir: string) {
  const args = ["scripts/doctor.ts", flag, "--json", "--site-url", siteUrl, "--data-dir", dataDir];
  const { status, stdout } = await runScript(args, {
    KINDE_ISSUER_URL: "",
    CONVEX_URL: "",
    HOLDFAST_TRUSTED_PROXIES: "1",
  });
  const { steps } = JSON.parse(stdout) as { steps: DoctorStep[] };
  return [status, ...steps.flatMap((step) => (step.kind === "failed" ? [step.fault] : []))];
}

test(
  "--api-only passes only with the server's own data directory and the right proxy count",
  OPTIONS,
  async () => {
    const dataDir = tempFolder();
    const stack = await runStack(dataDir, ["--api-only"], { HOLDFAST_TRUSTED_PROXIES: "1" });
    const proxy = await proxyTo(stack.url);
    const other = tempFolder();
    expect(await doctor("--api-only", proxy.url, other)).toEqual([1, "secrets_missing"]);
    openSecrets(other);
    expect(await doctor("--api-only", proxy.url, other)).toEqual([1, "other_installation"]);
    expect(proxy.seen.key).toBe(false);

    expect(await doctor("--api-only", proxy.url, dataDir)).toEqual([0]);
    expect(await doctor("--api-only", stack.url, dataDir)).toEqual([0]);
    expect(await doctor("--api-only", (await proxyTo(proxy.url)).url, dataDir)).toEqual([
      1,
      "proxy_not_trusted",
    ]);
    expect(await doctor("--standalone", proxy.url, dataDir)).toEqual([1, "not_standalone"]);
  },
);

test("an emulator behind an untrusted proxy fails for both reasons", OPTIONS, async () => {
  const dataDir = tempFolder();
  const stack = await runStack(dataDir, [], { HOLDFAST_TRUSTED_PROXIES: "" });
  const { url } = await proxyTo(stack.url);
  expect(await doctor("--api-only", url, dataDir)).toEqual([1, "emulator_running", "proxy_not_trusted"]);
});

test("--standalone passes a dashboard that asks for the operator key", OPTIONS, async () => {
  const dataDir = tempFolder();
  const stack = await runStack(dataDir, ["--standalone", "--offline"]);
  expect(await doctor("--standalone", stack.siteUrl, dataDir)).toEqual([0]);
});
