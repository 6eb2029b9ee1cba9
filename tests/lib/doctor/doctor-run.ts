import { expect } from "vitest";
import { createProbe } from "../../../lib/doctor/probe.ts";
import type { DoctorStep } from "../../../lib/doctor/report.ts";
import { runDoctor } from "../../../lib/doctor/run.ts";
import { operatorJwks } from "../../../lib/server/auth/operator-token.ts";
import { EMULATOR_ENV } from "../emulators/kinde/emulator-server.ts";
import { runScript, type ScriptRun } from "../../scripts/run-script.ts";

export const SERVER_SECRET = "5e".repeat(32);

/** Empty values that override the test machine's environment, so that the doctor cannot reach a real service. */
const CLEARED_ENV = {
  KINDE_ISSUER_URL: "",
  KINDE_API_AUDIENCE: "",
  KINDE_AUDIENCE: "",
  CONVEX_URL: "",
  HOLDFAST_SERVER_SECRET: "",
  HOLDFAST_ALLOWANCES: "",
};

const SECRETS = [
  EMULATOR_ENV["KINDE_CLIENT_SECRET"]!,
  EMULATOR_ENV["KINDE_M2M_CLIENT_SECRET"]!,
  SERVER_SECRET,
  "eyJ",
];

export interface DoctorRun {
  readonly steps: readonly DoctorStep[];
  readonly step: (name: string) => DoctorStep | undefined;
}

export interface DoctorRunOptions {
  readonly timeoutMs?: number;
  readonly operatorKey?: string;
  readonly mode?: "api-only" | "standalone";
}

const { KINDE_EMULATOR_CONTROL_KEY: _key, ...TENANT } = EMULATOR_ENV;

/** A `fetch` that fails with ENOTFOUND for every host except loopback, so no test request leaves this machine. */
const loopbackFetch: typeof fetch = (url, init) => {
  const { hostname } = new URL(url instanceof Request ? url.url : url);
  if (["localhost", "127.0.0.1", "[::1]"].includes(hostname)) return fetch(url, init);
  const cause = Object.assign(new Error(`getaddrinfo ENOTFOUND ${hostname}`), { code: "ENOTFOUND" });
  return Promise.reject(new TypeError("fetch failed", { cause }));
};

/** Runs the doctor in this process, over real sockets. Fails the test if the steps contain a secret or a token. */
export async function runDoctorInProcess(
  env: Record<string, string>,
  { timeoutMs = 10_000, operatorKey, mode }: DoctorRunOptions = {},
): Promise<DoctorRun> {
  const told: DoctorStep[] = [];
  const steps = await runDoctor({
    env: { ...TENANT, ...env },
    serverSecret: env["HOLDFAST_SERVER_SECRET"] ?? null,
    operatorKey: operatorKey ?? null,
    places: { serverSecretPlace: "/data/server-secret", operatorKeyFile: "/data/operator-key" },
    probe: createProbe(loopbackFetch, timeoutMs),
    mode,
    nowMs: Date.now(),
    onStep: (step) => told.push(step),
  });
  expect(told).toEqual(steps);
  expectNoSecret(JSON.stringify(steps));
  return { steps, step: (name) => steps.find((step) => step.name === name) };
}

/** Runs `npm run doctor` as its own process. */
export async function runDoctorCommand(
  env: Record<string, string>,
  args: readonly string[],
): Promise<ScriptRun> {
  const all = ["scripts/doctor.ts", ...args];
  const run = await runScript(all, { ...CLEARED_ENV, ...TENANT, ...env });
  expectNoSecret(run.stdout + run.stderr);
  return run;
}

function expectNoSecret(text: string): void {
  // Remove the public key for operator sessions first: it starts with "eyJ", so it would be mistaken for a JWT.
  const rest = text.replaceAll(operatorJwks(SERVER_SECRET), "");
  for (const secret of SECRETS) expect(rest).not.toContain(secret);
}
