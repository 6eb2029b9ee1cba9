// `npm run codegen`: writes convex/_generated and the SDK's types, offline. With --check it changes nothing and fails
// when the committed files are stale.
import { spawnSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { generateSdkTypes, SDK_TYPES_PATH } from "./codegen/sdk-types.ts";
import { CliError, runCommand } from "../support/cli.ts";
import { withFolderCleanup } from "../support/interrupts.ts";
import { ROOT } from "../support/root.ts";

const OPTIONS = {
  check: { type: "boolean", help: "compare instead of writing; exit 1 when a generated file is stale" },
} as const;

/** `convex codegen` normally needs a deployment. The hidden flag `--system-udfs` makes it work from local files only. */
const COMMAND = ["codegen", "--system-udfs", "--typecheck", "disable"];
const GENERATED = "convex/_generated";

const USAGE = "npm run codegen -- [options]: generates convex/_generated and the SDK's types";

await runCommand("codegen", USAGE, OPTIONS, async (options) => {
  if (!options.check) {
    generate(ROOT);
    writeFileSync(join(ROOT, SDK_TYPES_PATH), await generateSdkTypes());
    return 0;
  }
  const copy = mkdtempSync(join(tmpdir(), "holdfast-codegen-"));
  const stale = await withFolderCleanup(copy, async () =>
    staleFiles(copy).map((file) => `${GENERATED}/${file}`),
  );
  if (readFileSync(join(ROOT, SDK_TYPES_PATH), "utf8") !== (await generateSdkTypes()))
    stale.push(SDK_TYPES_PATH);
  for (const file of stale) console.error(`${file} is stale; run: npm run codegen`);
  return stale.length === 0 ? 0 : 1;
});

function generate(folder: string): void {
  const cli = join(ROOT, "node_modules/convex/bin/main.js");
  const { status, stderr, error } = spawnSync(process.execPath, [cli, ...COMMAND], {
    cwd: folder,
    encoding: "utf8",
    env: { ...process.env, CONVEX_DEPLOYMENT: undefined },
  });
  if (status !== 0) throw new CliError(`convex codegen failed: ${error?.message ?? stderr.trim()}`);
}

/** Generates the code in a copy of the project, and returns the files that differ from this checkout's. */
function staleFiles(copy: string): string[] {
  for (const path of ["convex", "lib", "package.json", "tsconfig.json", "convex.json"]) {
    if (existsSync(join(ROOT, path))) cpSync(join(ROOT, path), join(copy, path), { recursive: true });
  }
  symlinkSync(join(ROOT, "node_modules"), join(copy, "node_modules"), "dir");
  rmSync(join(copy, GENERATED), { recursive: true, force: true });
  generate(copy);
  const fresh = contents(join(copy, GENERATED));
  const here = contents(join(ROOT, GENERATED));
  const names = new Set([...fresh.keys(), ...here.keys()]);
  return [...names].filter((name) => fresh.get(name) !== here.get(name)).toSorted();
}

function contents(folder: string): Map<string, string> {
  if (!existsSync(folder)) return new Map();
  const names = readdirSync(folder, { recursive: true, withFileTypes: true }).filter((entry) =>
    entry.isFile(),
  );
  return new Map(
    names.map((entry) => {
      const path = join(entry.parentPath, entry.name);
      return [path.slice(folder.length + 1), readFileSync(path, "utf8")];
    }),
  );
}
