import { expect, test } from "vitest";
import figures from "../../app/(site)/figures.json" with { type: "json" };
import { lastLine, runScript } from "../scripts/run-script.ts";

const TIMEOUT_MS = 60_000;

test.each([
  ["lab", "scripts/lab.ts"],
  ["engineRoom", "scripts/engine-room.ts"],
] as const)(
  "the landing page shows the figures that %s currently prints",
  async (name, script) => {
    const { status, stdout } = await runScript([script, "--json"]);
    expect(status).toBe(0);
    expect(figures[name]).toEqual(JSON.parse(lastLine(stdout)));
  },
  TIMEOUT_MS,
);

/** Both scripts overwrite files in the repository, so --help must not run them. */
test.each(["figures", "screenshots"])(
  "%s prints its help and refuses unknown options without writing anything",
  async (name) => {
    const script = [`scripts/dev/${name}.ts`];
    const help = await runScript([...script, "--help"]);
    expect(help).toMatchObject({ status: 0, stderr: "" });
    expect(help.stdout).toMatch(new RegExp(`^npm run ${name}: `));
    expect(help.stdout).not.toContain("written:");
    const unknown = await runScript([...script, "--hlep"]);
    expect(unknown).toMatchObject({ status: 2, stdout: "" });
    expect(unknown.stderr).toContain("--hlep");
  },
  TIMEOUT_MS,
);
