import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";

import { afterEach, beforeEach, describe, expect, test } from "vitest";

import { checkPush } from "../../../lib/local-convex/push-check/check.ts";
import { findTypeErrors } from "../../../lib/local-convex/push-check/types.ts";
import { findContextReuseErrors } from "../../../scripts/dev/lint/context-reuse.ts";
import { findOversizedModules } from "../../../scripts/dev/lint/module-sizes.ts";
import { runScript } from "../../scripts/run-script.ts";

const REPOSITORY = join(import.meta.dirname, "../../..");

let root: string;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "push-check-"));
  mkdirSync(join(root, "convex"));
  symlinkSync(join(REPOSITORY, "node_modules"), join(root, "node_modules"));
});

afterEach(() => rmSync(root, { recursive: true, force: true }));

function write(files: Record<string, string>): void {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
}

/** Runs the push check on a folder with these files, and returns one line for each problem. */
async function faultsOf(files: Record<string, string>): Promise<string[]> {
  write(files);
  const { problems } = await checkPush(join(root, "convex"));
  return problems.map(({ file, what }) => `${file} ${what}`);
}

const QUERY = `
  import { queryGeneric as query } from "convex/server";
  export const one = query({ args: {}, handler: async () => 1 });
`;
const REUSE = "export const experimental_reuseContext = true;";
const ACTION = `
  import { actionGeneric as action } from "convex/server";
  export const one = action({ args: {}, handler: async () => 1 });
`;

describe("accepted", () => {
  test("Holdfast's own functions, whose auth.config needs no variable", async () => {
    const check = await checkPush(join(REPOSITORY, "convex"));
    expect(check.problems).toEqual([]);
    expect(check.authConfigVariables).toEqual([]);
    expect(findContextReuseErrors("convex", check.modules)).toEqual([]);
  });

  test("functions without argument and return validators", async () => {
    const bare = `import { queryGeneric as query } from "convex/server"; export const one = query(async () => 1);`;
    expect(await faultsOf({ "convex/bare.ts": bare })).toEqual([]);
  });

  test("Node actions that use Node built-ins, even if comments precede the directive", async () => {
    const node = `// Reads files.\n/* Really. */\n"use strict";\n'use node';\nimport { readFileSync } from "node:fs";\nexport const read = readFileSync;\n`;
    expect(
      await faultsOf({ "convex/files.ts": node + ACTION, "convex/actions/more.ts": `"use node";${ACTION}` }),
    ).toEqual([]);
  });

  test("tests, declarations and generated code, which are not function modules", async () => {
    const broken = `import "nowhere";`;
    expect(
      await faultsOf({
        "convex/one.ts": QUERY,
        "convex/one.test.ts": broken,
        "convex/shapes.d.ts": broken,
        "convex/_generated/api.js": broken,
        "convex/.hidden.ts": broken,
        "convex/README-first.md": "text",
        "convex/component-of-others/convex.config.ts": broken,
        "convex/component-of-others/one.ts": broken,
      }),
    ).toEqual([]);
  });

  test("imports that a push replaces: server-only and async_hooks", async () => {
    const code = `import "server-only"; import { AsyncLocalStorage } from "node:async_hooks"; export const has = typeof AsyncLocalStorage;`;
    expect(await faultsOf({ "convex/one.ts": code })).toEqual([]);
  });

  test("a string or comment that only looks like the directive", async () => {
    const code = `const text = "use node";\n// "use node"\n${QUERY}\nexport const said = text;`;
    expect(await faultsOf({ "convex/one.ts": code })).toEqual([]);
  });
});

const LONG = "a".repeat(62);

describe("rejected", () => {
  test.each<[string, Record<string, string>, string | RegExp]>([
    [
      "a hyphen in a file name",
      { "convex/two-words.ts": QUERY },
      'convex/two-words.ts has a character in "two-words.js" that module paths may not have',
    ],
    [
      "a hyphen in a folder name",
      { "convex/two-words/one.ts": QUERY },
      'convex/two-words/one.ts has a character in "two-words" that module paths may not have',
    ],
    [
      "a letter outside ASCII",
      { "convex/größe.ts": QUERY },
      /^convex\/größe\.ts has a character in "größe\.js"/,
    ],
    ["no letter or digit", { "convex/__/one.ts": QUERY }, 'convex/__/one.ts has no letter or digit in "__"'],
    ["a long name", { [`convex/${LONG}.ts`]: QUERY }, `convex/${LONG}.ts has a part of 65 characters`],
    [
      "two dots",
      { "convex/users.v2.ts": QUERY },
      "convex/users.v2.ts is left out of the push: its name has two dots",
    ],
    [
      "a space",
      { "convex/my users.ts": QUERY },
      "convex/my users.ts is left out of the push: its path has a space",
    ],
    ["the folder _deps", { "convex/_deps/one.ts": QUERY }, "convex/_deps/one.ts is in _deps"],
    [
      "a Node built-in in the default runtime",
      { "convex/one.ts": `import { readFileSync } from "node:fs";\nexport const read = readFileSync;` },
      'convex/one.ts:1 does not bundle: Could not resolve "node:fs"',
    ],
    [
      "a Node built-in in what a module imports",
      {
        "convex/one.ts": `export * from "../lib/read";`,
        "lib/read.ts": `\nexport { readFileSync } from "fs";`,
      },
      'lib/read.ts:2 does not bundle: Could not resolve "fs"',
    ],
    [
      "an unresolvable import",
      { "convex/one.ts": `export * from "./nowhere";` },
      'convex/one.ts:1 does not bundle: Could not resolve "./nowhere"',
    ],
    [
      "code that does not parse",
      { "convex/one.ts": `export const = 1;` },
      /^convex\/one\.ts:1 does not bundle: Expected/,
    ],
    [
      "two modules with the same name",
      { "convex/one.ts": QUERY, "convex/one.js": QUERY },
      /does not bundle: Two output files share the same path/,
    ],
    [
      "a schema that does not bundle",
      { "convex/schema.ts": `import "node:path"; export default {};` },
      'convex/schema.ts:1 does not bundle: Could not resolve "node:path"',
    ],
    [
      "an auth.config that does not bundle",
      { "convex/auth.config.ts": `import "node:path"; export default { providers: [] };` },
      'convex/auth.config.ts:1 does not bundle: Could not resolve "node:path"',
    ],
    ...["http", "crons", "schema", "auth.config"].map(
      (name) =>
        [
          `"use node" in ${name}`,
          { [`convex/${name}.ts`]: `"use node";\nexport default {};` },
          `convex/${name}.ts has "use node"`,
        ] as [string, Record<string, string>, string],
    ),
    [
      'a file of actions/ without "use node"',
      { "convex/actions/one.ts": ACTION },
      'convex/actions/one.ts is in actions/ and has no "use node"',
    ],
    [
      "a query in Node",
      { "convex/one.ts": `"use node";${QUERY}` },
      'convex/one.ts exports the query "one" and has "use node"',
    ],
    [
      "an HTTP action in Node",
      {
        "convex/one.ts": `"use node";\nimport { httpActionGeneric as h } from "convex/server";\nexport const hook = h(async () => new Response());`,
      },
      'convex/one.ts exports the HTTP action "hook" and has "use node"',
    ],
    [
      "a module that fails when it is loaded",
      { "convex/one.ts": `\nexport const one = (undefined as never as { a: string }).a;` },
      /^convex\/one\.ts:2 fails when it is loaded: Cannot read properties of undefined/,
    ],
    [
      "http without a router",
      { "convex/http.ts": QUERY },
      "convex/http has no default export made by httpRouter()",
    ],
    [
      "crons without jobs",
      { "convex/crons.ts": `export default {};` },
      "convex/crons has no default export made by cronJobs()",
    ],
    [
      "two auth.config files",
      {
        "convex/auth.config.ts": `export default { providers: [] };`,
        "convex/auth.config.js": `export default { providers: [] };`,
      },
      "convex/auth.config.js conflicts with auth.config.ts",
    ],
    [
      "a provider without applicationID",
      { "convex/auth.config.ts": `export default { providers: [{ domain: process.env.ISSUER }] };` },
      "convex/auth.config is refused: providers[0].applicationID must be a string.",
    ],
  ])("%s", async (_name, files, fault) => {
    const problems = await faultsOf({ "convex/fine.ts": QUERY, ...files });
    expect(problems).toEqual([typeof fault === "string" ? fault : expect.stringMatching(fault)]);
  });

  test("all naming and build errors are reported in one run", async () => {
    const problems = await faultsOf({
      "convex/a-b.ts": QUERY,
      "convex/one.ts": `import "node:fs"; import "./nowhere"; export {};`,
      "convex/two.ts": `"use node";\nimport "nowhere-at-all";`,
    });
    expect(problems.toSorted()).toEqual([
      'convex/a-b.ts has a character in "a-b.js" that module paths may not have',
      'convex/one.ts:1 does not bundle: Could not resolve "./nowhere"',
      'convex/one.ts:1 does not bundle: Could not resolve "node:fs"',
      'convex/two.ts:2 does not bundle: Could not resolve "nowhere-at-all"',
    ]);
  });
});

test("indexes are checked against Convex's push rules, which local-convex does not enforce", async () => {
  const schema = `
    import { defineSchema, defineTable } from "convex/server";
    import { v } from "convex/values";
    const many = (count: number) => Array.from({ length: count }, (_, index) => "f" + index);
    const table = () => defineTable(v.any()) as any;
    export default defineSchema({
      fine: many(64).reduce((made, name) => made.index(name, many(16)), table()),
      crowded: many(65).reduce((made, name) => made.index(name, ["a"]), table()),
      faulty: table()
        .index("by_id", ["a"])
        .index("none", [])
        .index("long", many(17))
        .index("twice", ["a", "b", "a"])
        .index("own", ["a", "_creationTime"])
        .index("staged", { fields: ["_id"], staged: true }),
    });`;
  expect(await faultsOf({ "convex/schema.ts": schema })).toEqual([
    'convex/schema has 65 indexes of "crowded"',
    ...["by_id", "none", "long", "twice", "own", "staged"].map(
      (name) => `convex/schema has the index "${name}" of "faulty"`,
    ),
  ]);
});

test("every variable that auth.config reads is listed, including those in its imports", async () => {
  write({
    "convex/auth.config.ts": `
      import { issuer } from "../lib/issuer";
      const { DESTRUCTURED } = process.env;
      export default {
        providers: [
          { domain: issuer, applicationID: DESTRUCTURED },
          { type: "customJwt", issuer, jwks: process.env["JWKS"] === "" ? process.env.OTHER_JWKS : issuer, algorithm: "RS256" },
        ],
      };`,
    "lib/issuer.ts": `export const issuer = process.env.ISSUER!;`,
  });
  const check = await checkPush(join(root, "convex"));
  expect(check.problems).toEqual([]);
  expect(check.authConfigVariables).toEqual(["DESTRUCTURED", "ISSUER", "JWKS", "OTHER_JWKS"]);
});

test("the command lists the problems and exits with 1, or reports that there are none", async () => {
  const command = [join(REPOSITORY, "scripts/dev/push-check.ts"), "--functions", join(root, "convex")];
  write({ "convex/one.ts": QUERY + REUSE, "convex/auth.config.ts": AUTH, "convex/tsconfig.json": PROJECT });
  expect(await runScript(command)).toEqual({
    status: 0,
    stdout: `${join(root, "convex")}: 1 modules, no deployment errors\nauth.config needs these variables on the deployment: ISSUER\n`,
    stderr: "",
  });
  write({ "convex/one.ts": QUERY });
  expect(await runScript(command)).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/^convex\/one\.ts /),
  });
  write({ "convex/two-words.ts": QUERY });
  expect(await runScript(command)).toEqual({
    status: 1,
    stdout: "",
    stderr:
      'convex/two-words.ts has a character in "two-words.js" that module paths may not have. ' +
      'Only letters, digits, "_" and "." are accepted: no hyphen. Write it in camelCase.\n',
  });
});

test("types are checked with the folder's own tsconfig, as the official command does", () => {
  write({ "convex/one.ts": QUERY });
  expect(findTypeErrors(join(root, "convex"))).toEqual([
    "convex/tsconfig.json is missing. The Convex command would write its own, which may not fit this code.",
  ]);
  write({ "convex/tsconfig.json": PROJECT });
  expect(findTypeErrors(join(root, "convex"))).toEqual([]);
  write({ "convex/two.ts": `export const two: number = "two";` });
  expect(findTypeErrors(join(root, "convex"))).toEqual([
    expect.stringMatching(/convex\/two\.ts\(1,14\): error TS2322: /),
  ]);
});

const PROJECT = JSON.stringify({
  compilerOptions: { strict: true, noEmit: true, skipLibCheck: true, module: "ESNext", types: ["node"] },
  include: ["./**/*"],
});
const AUTH = `export default { providers: [{ domain: process.env.ISSUER!, applicationID: "convex" }] };`;

test("invalid table, field and index names are reported", async () => {
  const schema = `
    import { defineSchema, defineTable } from "convex/server";
    import { v } from "convex/values";
    export default defineSchema({
      "my-table": defineTable({}),
      _mine: defineTable({}),
      rows: defineTable({ _own: v.null(), list: v.array(v.object({ _fine: v.null(), "a b": v.null() })) })
        .index("by-list", ["list"]),
    });`;
  const problems = await faultsOf({ "convex/schema.ts": schema });
  expect(problems.map((fault) => fault.split('"')[1])).toEqual([
    "my-table",
    "_mine",
    "_own",
    "a b",
    "by-list",
  ]);
});

test("a large import is rejected in a module with a public query, and accepted in a module with only actions or internal functions", async () => {
  const large = 'export { text } from "../large";';
  write({
    "large.ts": `export const text = "${"x".repeat(1_400_000)}";`,
    "convex/small.ts": QUERY,
    "convex/validates.ts": 'export { string } from "zod";' + QUERY,
    "convex/reads.ts": large + QUERY,
    "convex/calls.ts": large + ACTION,
    "convex/scheduled.ts": large + QUERY.replace("queryGeneric", "internalMutationGeneric"),
  });
  const { modules } = await checkPush(join(root, "convex"));
  expect(await findOversizedModules(join(root, "convex"), modules)).toMatchObject([
    { file: "convex/reads.ts" },
    { file: "convex/validates.ts", what: expect.stringContaining("zod") },
  ]);
});

test("a module with a query or mutation must ask Convex to keep it loaded", async () => {
  write({
    "convex/reused.ts": QUERY + REUSE,
    "convex/calls.ts": ACTION,
    "convex/helper.ts": "export const one = null;",
    "convex/reads.ts": QUERY,
    "convex/declined.ts": QUERY + REUSE.replace("true", "false"),
    "convex/inner/writes.ts": QUERY.replace("queryGeneric", "internalMutationGeneric"),
  });
  const { modules } = await checkPush(join(root, "convex"));
  const files = findContextReuseErrors(join(root, "convex"), modules).map(({ file }) => file);
  expect(files.toSorted()).toEqual(["convex/declined.ts", "convex/inner/writes.ts", "convex/reads.ts"]);
});
