/** Applies mutants to a temporary copy of the repository, and runs tests there. */
import { execFileSync, spawn } from "node:child_process";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";

import { DAY_MS } from "../../../lib/shared/durations.ts";
import { listModules } from "../../../lib/local-convex/bundle.ts";
import { ROOT } from "../../support/root.ts";
import type { Mutant } from "./catalogue.ts";

/** The timeout for one test file, because a mutant can make a test hang. */
const FILE_MS_MAX = 900_000;
const SEED_MS_MAX = 120_000;
const REPORT = "mutants-report.json";

export type Verdict =
  | { readonly kind: "passed" }
  /** The run timed out. That does not count as catching the mutant, because the machine may just be slow. */
  | { readonly kind: "no_end" }
  /** `test` names the first test that failed, or says why the file could not run its tests. */
  | { readonly kind: "failed"; readonly test: string };

/** The file that a mutant applies to, or null unless its text occurs exactly once under `convex/`. */
export function locateMutant(root: string, { original }: Mutant): string | null {
  const hits = listModules(join(root, "convex")).flatMap((module) => {
    const parts = readFileSync(join(root, "convex", module), "utf8").split(original);
    return parts.slice(1).map(() => `convex/${module}`);
  });
  return hits.length === 1 ? hits[0]! : null;
}

export class RepositoryCopy {
  readonly path = mkdtempSync(join(tmpdir(), "holdfast-mutants-"));
  /** The process group of the command that is running in the copy. */
  private group: number | null = null;

  /** Copies the working tree's tracked and untracked files, except those that git ignores. */
  constructor() {
    const args = ["ls-files", "--cached", "--others", "--exclude-standard", "-z"];
    for (const file of execFileSync("git", args, { cwd: ROOT, encoding: "utf8" }).split("\0")) {
      if (file === "" || !existsSync(join(ROOT, file))) continue;
      mkdirSync(dirname(join(this.path, file)), { recursive: true });
      copyFileSync(join(ROOT, file), join(this.path, file));
    }
    symlinkSync(join(ROOT, "node_modules"), join(this.path, "node_modules"));
  }

  /** Runs `work` with the mutant applied. Returns null if the mutant no longer matches the source. */
  async with<T>(mutant: Mutant, work: () => Promise<T>): Promise<T | null> {
    const file = locateMutant(this.path, mutant);
    if (file === null) return null;
    const path = join(this.path, file);
    const source = readFileSync(path, "utf8");
    writeFileSync(
      path,
      source.replace(mutant.original, () => mutant.replacement),
    );
    try {
      return await work();
    } finally {
      writeFileSync(path, source);
    }
  }

  /** Runs one file under tests/, and stops at its first failure. */
  async test(name: string): Promise<Verdict> {
    const report = join(this.path, REPORT);
    rmSync(report, { force: true });
    const args = [
      "vitest",
      "run",
      `tests/${name}`,
      "--bail",
      "1",
      "--reporter=json",
      `--outputFile=${report}`,
    ];
    const end = await this.run("npx", args, FILE_MS_MAX);
    if (end !== "failed") return { kind: end === "ok" ? "passed" : "no_end" };
    return {
      kind: "failed",
      test: existsSync(report) ? firstFailure(readFileSync(report, "utf8")) : "no report",
    };
  }

  /** Runs the simulator with seeds 1 to `seeds`. */
  async simulate(seeds: number): Promise<Verdict> {
    const args = ["scripts/dev/simulate.ts", "--seeds", `1..${seeds}`, "--no-shrink"];
    const end = await this.run(process.execPath, args, seeds * SEED_MS_MAX);
    if (end !== "failed") return { kind: end === "ok" ? "passed" : "no_end" };
    return { kind: "failed", test: `seeds 1..${seeds}` };
  }

  /** Runs Stryker, which prints its own report. Returns its JSON report, or null when it failed. */
  async stryker(files: readonly string[]): Promise<unknown> {
    const args = ["stryker", "run", "scripts/dev/mutants/stryker.config.mjs", "--mutate", files.join()];
    if ((await this.run("npx", args, DAY_MS, "inherit")) !== "ok") return null;
    return JSON.parse(readFileSync(join(this.path, "reports/mutation/mutation.json"), "utf8"));
  }

  /** Kills any running command, and deletes the copy. */
  remove(): void {
    this.stop();
    rmSync(this.path, { recursive: true, force: true, maxRetries: 5, retryDelay: 100 });
  }

  /** Runs a command in its own process group, so that stopping it also kills the processes that a test started. */
  private run(
    program: string,
    args: readonly string[],
    msMax: number,
    output: "ignore" | "inherit" = "ignore",
  ): Promise<"ok" | "failed" | "timed out"> {
    return new Promise((resolve) => {
      const child = spawn(program, args, {
        cwd: this.path,
        stdio: ["ignore", output, output],
        detached: true,
      });
      this.group = child.pid ?? null;
      const timer = setTimeout(() => {
        this.stop();
        resolve("timed out");
      }, msMax);
      child.once("close", (code) => {
        clearTimeout(timer);
        // A command that timed out can exit after the next one has started, so clear only this command's group.
        if (this.group === child.pid) this.group = null;
        resolve(code === 0 ? "ok" : "failed");
      });
    });
  }

  private stop(): void {
    if (this.group !== null) process.kill(-this.group, "SIGKILL");
    this.group = null;
  }
}

interface Report {
  readonly testResults: readonly {
    readonly message: string;
    readonly assertionResults: readonly {
      readonly status: string;
      readonly fullName: string;
      readonly failureMessages: readonly string[];
    }[];
  }[];
}

function firstFailure(text: string): string {
  const { testResults } = JSON.parse(text) as Report;
  const failed = testResults
    .flatMap((file) => file.assertionResults)
    .find(({ status }) => status === "failed");
  if (failed !== undefined) {
    const isSlow = failed.failureMessages.some((message) => message.includes("timed out in"));
    return failed.fullName + (isSlow ? " (TIMED OUT: retry on an idle machine)" : "");
  }
  return `no tests ran: ${testResults.find(({ message }) => message !== "")?.message.split("\n")[0] ?? "no test"}`;
}
