// Measures the first `npm start -- --demo` of a fresh clone of HEAD, including its build. Without --install, the
// clone links to the checkout's packages, so the temporary folder must be on the same file system.
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { runCommand } from "../../support/cli.ts";
import { RESULT_OPTIONS } from "../../support/results.ts";
import { ROOT } from "../../support/root.ts";
import { rounded } from "../../support/statistics.ts";
import { withTempFolder } from "../../support/temp/engine.ts";
import { startTempStack } from "../../support/temp/stack.ts";
import { BASELINE_CHECKOUT_OPTION, resolveBaselineCheckout } from "./against.ts";
import { measureInRounds } from "./measure.ts";
import { reportBench, ROUNDS_OPTION } from "./results.ts";
import { CpuStealLog } from "./steal.ts";

const OPTIONS = {
  rounds: { ...ROUNDS_OPTION, default: 3 },
  install: { type: "boolean", help: "also time the install of the dependencies, with an empty npm cache" },
  against: BASELINE_CHECKOUT_OPTION,
  ...RESULT_OPTIONS,
} as const;

const USAGE = "node scripts/dev/bench/start.ts [options]: measures a fresh clone's first start of the demo";

const steal = new CpuStealLog();

await runCommand("bench:start", USAGE, OPTIONS, async (options) => {
  const other = resolveBaselineCheckout(options.against);
  const seconds = await measureInRounds<string>(options.rounds, {
    holdfast: () => firstStartSeconds("holdfast", ROOT, options.install),
    ...(other !== null && { against: () => firstStartSeconds("against", other, options.install) }),
  });
  if (other !== null) seconds["ratio to against"] = rounded(seconds["holdfast"]! / seconds["against"]!, 2);
  reportBench("start", { "first start of the demo, s": seconds, ...steal.figures() }, options);
  return 0;
});

function firstStartSeconds(name: string, source: string, installs: boolean): Promise<number> {
  return withTempFolder(async (folder) => {
    const checkout = join(folder, "clone");
    execFileSync("git", ["-c", "advice.detachedHead=false", "clone", "--quiet", source, checkout]);
    if (!installs) execFileSync("cp", ["-al", join(source, "node_modules"), checkout]);
    const startMs = performance.now();
    if (installs)
      execFileSync("npm", ["run", "prestart", `--cache=${join(folder, "npm")}`], { cwd: checkout });
    const stack = await steal.round(name, () =>
      startTempStack(join(folder, "data"), { more: ["--demo"], checkout }),
    );
    const seconds = (performance.now() - startMs) / 1_000;
    await stack.stop();
    console.error(`${name}: ${rounded(seconds)} s`);
    return seconds;
  });
}
