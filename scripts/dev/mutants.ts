// `npm run mutants`: mutation testing in a copy of the repository. See tests/README.md.
import { readdirSync } from "node:fs";
import { join } from "node:path";

import { type Mutant, MUTANTS } from "./mutants/catalogue.ts";
import { locateMutant, RepositoryCopy } from "./mutants/tree.ts";
import { runCommand, usageError } from "../support/cli.ts";
import { RESULT_OPTIONS, saveRun, createRunStamp } from "../support/results.ts";
import { ROOT } from "../support/root.ts";
import { onStopSignal } from "../stack/stop-signals.ts";

type Result = { readonly kind: "caught"; readonly by: string } | { readonly kind: "survived" | "lost" };

/** The files of pure business rules, which Stryker mutates. */
const RULE_FILES = [
  "billing",
  "pricing",
  "statements",
  "gate",
  "ledger",
  "metering",
  "links",
  "inbox",
  "webhooks",
]
  .map((system) => `lib/rules/${system}`)
  .concat("lib/providers/kinde/inbox")
  .flatMap((folder) =>
    readdirSync(join(ROOT, folder))
      .filter((name) => name.endsWith(".ts"))
      .map((name) => `${folder}/${name}`),
  );
/**
 * The number of simulator seeds to run on a mutant that no test caught. A few are enough, because the first seed finds
 * most bugs in the code that the simulator covers.
 */
const SEEDS = 4;

const OPTIONS = {
  only: { type: "string", help: "mutant ids or rule files, separated by commas" },
  system: {
    type: "string",
    help: "gate, ledger, metering, inbox, access, billing, pricing, statements, links or webhooks",
  },
  list: { type: "boolean", help: "list the mutants without running them" },
  save: RESULT_OPTIONS.save,
  "skip-sound": { type: "boolean", help: "skip the baseline test run on unmodified code" },
} as const;

const USAGE = "npm run mutants -- [options]: injects one bug at a time and checks that a test fails";

await runCommand("mutants", USAGE, OPTIONS, async (options) => {
  const { chosen, files } = choose(options.only, options.system);
  if (options.list) {
    for (const mutant of chosen)
      console.log(`${mutant.id}  ${locateMutant(ROOT, mutant) ?? "LOST"}: ${mutant.rule}`);
    for (const file of files) console.log(file);
    console.log(`${chosen.length} mutants, and ${files.length} files for Stryker`);
    return 0;
  }
  const stamp = createRunStamp();
  const tree = new RepositoryCopy();
  onStopSignal((exitCode) => process.exit(exitCode));
  process.once("exit", () => tree.remove());
  if (chosen.length > 0 && !options["skip-sound"] && !(await passesBaseline(tree, chosen))) return 1;
  const results: (Result & { id: string })[] = [];
  for (const mutant of chosen) {
    const result: Result = (await tree.with(mutant, () => testMutant(tree, mutant))) ?? { kind: "lost" };
    results.push({ id: mutant.id, ...result });
    if (result.kind === "caught") console.log(`caught    ${mutant.id} by ${result.by}`);
    else if (result.kind === "survived") console.log(`SURVIVED  ${mutant.id}: ${mutant.rule}`);
    else console.log(`LOST      ${mutant.id}: its text must occur exactly once under convex/`);
  }
  const stryker = files.length === 0 ? undefined : await tree.stryker(files);
  if (options.save) saveRun("mutants", { ...stamp, results, stryker });
  const count = (kind: Result["kind"]): number => results.filter((result) => result.kind === kind).length;
  if (results.length > 0)
    console.log(`${count("caught")} caught, ${count("survived")} survived, ${count("lost")} lost`);
  return count("caught") === results.length && stryker !== null ? 0 : 1;
});

function choose(only?: string, system?: string): { chosen: readonly Mutant[]; files: readonly string[] } {
  const names = only?.split(",");
  const isChosen = (name: string): boolean =>
    (names?.includes(name) ?? true) && (system === undefined || name.split("/").at(-2) === system);
  const chosen = MUTANTS.filter(({ id }) => isChosen(id));
  const files = RULE_FILES.filter(isChosen);
  const unknown = names?.find((name) => !RULE_FILES.includes(name) && !MUTANTS.some(({ id }) => id === name));
  if (unknown !== undefined || chosen.length + files.length === 0) {
    throw usageError(`nothing matches "${unknown ?? system}"; --list shows the mutants and rule files`);
  }
  return { chosen, files };
}

/** Checks that the mutants' tests pass on unmodified code, because a test that fails anyway proves nothing. */
async function passesBaseline(tree: RepositoryCopy, mutants: readonly Mutant[]): Promise<boolean> {
  const failing: string[] = [];
  for (const name of new Set(mutants.flatMap(({ tests }) => tests))) {
    const verdict = await tree.test(name);
    if (verdict.kind !== "passed")
      failing.push(`${name}: ${verdict.kind === "failed" ? verdict.test : "timed out"}`);
  }
  for (const line of failing) console.log(`baseline failure: ${line}`);
  if (failing.length === 0) console.log("all baseline tests pass");
  return failing.length === 0;
}

async function testMutant(tree: RepositoryCopy, { tests }: Mutant): Promise<Result> {
  for (const name of tests) {
    const verdict = await tree.test(name);
    if (verdict.kind === "failed") return { kind: "caught", by: `${name}: ${verdict.test}` };
  }
  const verdict = await tree.simulate(SEEDS);
  return verdict.kind === "failed"
    ? { kind: "caught", by: `the simulator, ${verdict.test}` }
    : { kind: "survived" };
}
