import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { defaultCatalogue, type Catalogue } from "../../../../lib/emulators/kinde/catalogue.ts";
import { readConfig } from "../../../../lib/emulators/kinde/config.ts";
import { openKeys } from "../../../../lib/emulators/kinde/keys.ts";
import { startEmulator } from "../../../../lib/emulators/kinde/server.ts";
import { Storage } from "../../../../lib/emulators/kinde/storage.ts";

export const SITE = "http://localhost:3000";
export const CONTROL_KEY = "control-key-of-the-tests";

export const EMULATOR_ENV: Record<string, string> = {
  KINDE_CLIENT_ID: "app_client",
  KINDE_CLIENT_SECRET: "a".repeat(40),
  KINDE_M2M_CLIENT_ID: "machine_client",
  KINDE_M2M_CLIENT_SECRET: "b".repeat(40),
  KINDE_EMULATOR_CONTROL_KEY: CONTROL_KEY,
  KINDE_SITE_URL: SITE,
};

/** An emulator in this process on a free port, with clocks that only the test moves. */
export interface TestEmulator {
  readonly url: string;
  /** Advances both the wall clock and the business clock, which dates billing records. */
  advance(ms: number): void;
  /** Moves only the business clock, as a test clock does. The wall clock stays where it is. */
  moveTo(iso: string): void;
  readonly nowMs: () => number;
  /** Stops the emulator. Throws if the emulator reported an internal error. */
  close(): Promise<void>;
}

const START_MS = Date.parse("2026-10-05T09:00:00Z");

const FOLDER = mkdtempSync(join(tmpdir(), "holdfast-kinde-"));
process.once("exit", () => rmSync(FOLDER, { recursive: true, force: true }));
let template: string | null = null;
let filesMade = 0;

/**
 * Returns a new copy of a template state file that contains a signing key, because generating a key takes longer than
 * most tests.
 */
function newStateFile(): string {
  if (template === null) {
    template = join(FOLDER, "template.db");
    const storage = Storage.open(template);
    openKeys(storage, START_MS);
    storage.close();
  }
  const file = join(FOLDER, `${filesMade++}.db`);
  copyFileSync(template, file);
  return file;
}

/** The default catalogue, in which Pro starts with a trial. */
export function catalogueWithTrial(trialDays: number): Catalogue {
  const catalogue = defaultCatalogue();
  const plans = catalogue.plans.map((plan) =>
    plan.key === "customer_pro_plan" ? { ...plan, trialDays } : plan,
  );
  return { ...catalogue, plans };
}

export async function openEmulator(
  options: { env?: Record<string, string>; catalogue?: Catalogue; dataFile?: string } = {},
): Promise<TestEmulator> {
  const storage = Storage.open(options.dataFile ?? newStateFile());
  let nowMs = START_MS;
  let aheadMs = 0;
  const reports: unknown[] = [];
  const running = await startEmulator({
    config: readConfig({ ...EMULATOR_ENV, ...options.env }),
    catalogue: options.catalogue ?? defaultCatalogue(),
    storage,
    host: "127.0.0.1",
    port: 0,
    wallNowMs: () => nowMs,
    nowMs: () => nowMs + aheadMs,
    report: (error) => reports.push(error),
  });
  return {
    url: running.issuer,
    advance: (ms) => {
      nowMs += ms;
    },
    moveTo: (iso) => {
      aheadMs = Date.parse(iso) - nowMs;
    },
    nowMs: () => nowMs,
    async close() {
      await running.close();
      storage.close();
      if (reports.length > 0) throw new Error("the emulator failed", { cause: reports[0] });
    },
  };
}
