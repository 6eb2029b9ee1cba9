import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { Holdfast } from "../../lib/sdk/client.ts";
import { startHoldfast } from "../../lib/testing/start-holdfast.ts";
import { confirmEffectiveTime } from "../../scripts/push/confirm.ts";
import { readPriceList } from "../../scripts/push/file.ts";
import { ROOT } from "../../scripts/support/root.ts";
import { runScript } from "./run-script.ts";

const holdfast = await startHoldfast();
const folder = mkdtempSync(join(tmpdir(), "push-"));
afterAll(async () => {
  rmSync(folder, { recursive: true });
  await holdfast.close();
});

function write(name: string, content: string | Buffer): string {
  const file = join(folder, name);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, content);
  return file;
}

const push = (...args: string[]) =>
  runScript([join(ROOT, "scripts/holdfast.mjs"), "push", ...args], {
    HOLDFAST_URL: holdfast.baseUrl,
    HOLDFAST_OPERATOR_KEY: holdfast.operatorKey,
  });

test(
  "the guide's file is pushed, and the dry run of its edit prints what the guide shows",
  { tags: ["slow"], timeout: 60_000 },
  async () => {
    const guide = readFileSync(join(ROOT, "docs/pricing.md"), "utf8");
    const block = (language: string) => guide.split(`\`\`\`${language}\n`)[1]!.split("```")[0]!;
    // The folder has no package.json, so Node loads the pricing file as CommonJS.
    const pushed = await push(write("pricing.ts", block("ts")));
    expect(pushed).toMatchObject({ status: 0, stderr: "", stdout: expect.stringContaining("5 created") });
    expect(pushed.stdout).not.toContain("Warning");
    expect(await push("--dry-run", write("pricing.ts", block("ts").replace('"0.04"', '"0.03"')))).toEqual({
      status: 0,
      stderr: "",
      stdout: block("text").replace("http://localhost:3000", holdfast.baseUrl),
    });
    const deferred = JSON.parse((await push(join(folder, "pricing.ts"), "--next-cycle", "--json")).stdout);
    expect(deferred.changes.at(-2).fields).toEqual([
      { path: ["prices", "images"], before: "0.04", after: "0.03", reprices: false },
    ]);
  },
);

test(
  "the preview of an ES module with imports shows the plans' warnings and the unlisted items",
  { tags: ["slow"], timeout: 60_000 },
  async () => {
    await push(write("other.json", '{"plans":{"other":{"name":"Other","limits":{}}}}'));
    write("esm/package.json", '{"type":"module"}');
    write(
      "esm/basic.ts",
      'export const basic: object = { name: "Basic", limits: { tokens: 4 }, included: { tokens: 5 } };',
    );
    const file = write(
      "esm/list.ts",
      'import { basic } from "./basic";\nexport default { plans: { basic } };',
    );
    const dataDir = dirname(write("data/operator-key", `${holdfast.operatorKey}\n`));
    const { stdout } = await push(file, "--dry-run", "--data-dir", dataDir);
    expect(stdout).toMatch(/^\+ plan basic\n.*Not in the file.*other.*Warning: plan basic: tokens/s);
  },
);

test(
  "a list that the server refuses exits with 1 and names each field",
  { tags: ["slow"], timeout: 60_000 },
  async () => {
    const file = write("bad.json", '{"plans":{"a":{"limits":{}},"b":{"name":"B","limits":{"tokens":-1}}}}');
    expect(await push(file)).toEqual({
      status: 1,
      stdout: "",
      stderr: expect.stringMatching(/\n {2}plans\.a\.name: .*\n {2}plans\.b\.limits\.tokens: /),
    });
  },
);

const operator = new Holdfast({ baseUrl: holdfast.baseUrl, apiKey: holdfast.operatorKey });
const service = new Holdfast({ baseUrl: holdfast.baseUrl, apiKey: holdfast.apiKey });
const tariff = (price: string) => ({
  plans: { tariff: { name: "Tariff", currency: "USD", limits: { tokens: null }, prices: { tokens: price } } },
});

test.each([
  ["0.05", "cancel", undefined, 0],
  ["5", "cancel", undefined, 0],
  ["0.01", " Now ", undefined, 1],
  ["0.01", "next", "next_cycle", 1],
  ["0.01", "", null, 1],
])("a push of the price %s with the answer %j is applied %s", async (price, answer, expected, questions) => {
  await operator.call("pushPriceList", tariff("0.05"));
  await service.customers.upsert("buyer", { plan: "tariff" });
  const preview = () => operator.call("pushPriceList", { ...tariff(price), dryRun: true });
  const asked: string[] = [];
  const ask = async (question: string) => [asked.push(question), answer][1] as string;
  expect(await confirmEffectiveTime(preview, holdfast.baseUrl, ask)).toBe(expected);
  expect(asked).toEqual(
    Array(questions).fill(expect.stringMatching(/\$0\.05 each -> \$0\.01 each.*usage so far/s)),
  );
});

test("a push is not applied if a plan was edited during the prompt", async () => {
  const preview = () => operator.call("pushPriceList", { ...tariff("0.01"), dryRun: true });
  const ask = () => operator.call("pushPriceList", tariff("0.04")).then(() => "now");
  await expect(confirmEffectiveTime(preview, holdfast.baseUrl, ask)).rejects.toThrow(/changed on the server/);
  await operator.call("pushPriceList", { ...tariff("0.05"), effective: "now" });
});

test(
  "without a terminal a push does not prompt, and --correct replaces the pushed price",
  { tags: ["slow"], timeout: 60_000 },
  async () => {
    const pushPrice = (price: string, ...more: string[]) =>
      push(write("tariff.json", JSON.stringify(tariff(price))), ...more);
    expect((await pushPrice("5", "--yes", "--dry-run")).stdout).toContain("at its next cycle");
    expect(await pushPrice("5", "--now")).toMatchObject({
      status: 0,
      stdout: expect.stringContaining("This is worse for 1 customer at once"),
    });
    expect(await pushPrice("0.5", "--correct", "tarif")).toMatchObject({
      status: 2,
      stderr: expect.stringContaining("--correct: "),
    });
    expect((await pushPrice("0.5", "--correct", "tariff")).stdout).toMatch(/Replaces.*0\.05 each to 5 each/);
  },
);

const PLANS = "{ plans: { loaded: { name, limits: {} } } }";

test.each([
  ["commonjs", "enum.ts", `enum N { a = "Own" }; const name = N.a; export default ${PLANS}`],
  ["commonjs", "require.js", `const { name } = require("own"); module.exports = ${PLANS}`],
  ["commonjs", "package.ts", `import { name } from "own"; export default ${PLANS}`],
  [
    "commonjs",
    "path.cjs",
    `const name = require(__filename.replace(/path.cjs/, "lib/name.json")); module.exports = ${PLANS}`,
  ],
  [
    "commonjs",
    "tsc.js",
    `Object.defineProperty(exports, "__esModule", { value: true }); const name = "Own"; exports.default = ${PLANS}`,
  ],
  ["module", "await.ts", `const { name } = await import("own-ts"); export default ${PLANS}`],
  ["module", "beside.ts", `import { name } from "./lib/read"; export default ${PLANS}`],
  [
    "module",
    "require.mjs",
    `import { createRequire } from "node:module"; const require = createRequire(import.meta.url);
    const { name } = require("own"); export default ${PLANS}`,
  ],
])("in a %s project, %s runs as its own code would", async (type, name, code) => {
  const files = {
    "package.json": JSON.stringify({ type }),
    "node_modules/own/index.js": 'Object.assign(exports, { name: "Own" });',
    "node_modules/own-ts/index.ts": 'export * from "./name";',
    "node_modules/own-ts/name.ts": 'export const name: string = "Own";',
    "name.json": '"Wrong"',
    "lib/name.json": '"Own"',
    "lib/read.ts": `import { readFileSync } from "node:fs";
      export const name = JSON.parse(readFileSync(new URL("./name.json", import.meta.url), "utf8"));`,
  };
  for (const [path, text] of Object.entries(files)) write(`${type}/${path}`, text);
  expect(await readPriceList(write(`${type}/${name}`, code))).toEqual({
    plans: { loaded: { name: "Own", limits: {} } },
  });
});

const JSON_LIST = '{\r\n"features": {"a": {"name": "Café"}}}';

test.each([
  ["bom.json", `\uFEFF${JSON_LIST}`],
  ["utf16.JSON", Buffer.from(`\uFEFF${JSON_LIST}`, "utf16le")],
  ["list.mjs", `export default ${JSON_LIST}`],
  ["list.cjs", `module.exports = ${JSON_LIST}`],
])("%s is read", async (name, content) => {
  expect(await readPriceList(write(name, content))).toEqual({ features: { a: { name: "Café" } } });
});

test.each([
  ["twice.json", '{"plans":{"a":{},\n"a":{}}}', /twice\.json:2:1: Duplicate key "a"/],
  ["twice.mjs", "export default { plans: { a: {}, a: {} } }", /Duplicate key "a"/],
  ["comma.json", '{"plans":{},}', /comma\.json:1:12: /],
  ["empty.json", "", /empty\.json:1:1: /],
  ["rounded.json", '{"plans":{"a":{"limits":{"tokens":9007199254740990.6}}}}', /plans\.a\.limits\.tokens/],
  ["nan.mjs", "export default { plans: { a: { limits: { tokens: NaN } } } }", /plans\.a\.limits\.tokens/],
  ["map.mjs", "export default { plans: new Map() }", /plans must be/],
  ["circle.mjs", "const plans = {}; plans.a = plans; export default { plans }", /nested too deeply/],
  ["lost.ts", 'export { default } from "./gone"', /lost\.ts: Could not resolve ".\/gone"$/],
  ["named.mjs", "export const plans = {}", /default export/],
  ["throws.mjs", 'throw new Error("no price")', /throws\.mjs: no price/],
  ["mode.json", '{"dryRun":true}', /unknown field "dryRun"/],
  ["list.yaml", "plans: {}", /\.ts, \.js or \.json/],
])("%s is refused", async (name, content, message) => {
  await expect(readPriceList(write(name, content))).rejects.toMatchObject({
    name: "CliError",
    message: expect.stringMatching(message),
  });
});

test.each(["json", "ts"])(
  "an imported .%s file in Windows-1252 is refused by its name",
  async (extension) => {
    write(
      `latin.${extension}`,
      Buffer.from(`${extension === "ts" ? "export default " : ""}"Café"`, "latin1"),
    );
    const file = write("importer.ts", `import name from "./latin.${extension}"; export default ${PLANS}`);
    await expect(readPriceList(file)).rejects.toThrow(new RegExp(`latin.${extension} .*UTF-8`));
  },
);

test("--correct-fee takes several plans, repeated or separated by commas", { tags: ["slow"] }, async () => {
  const plans = Object.fromEntries(["a", "b", "c", "d"].map((name) => [name, { name, limits: {} }]));
  const file = write("fees.json", JSON.stringify({ plans }));
  const { stdout } = await push(file, "--correct-fee", "a, b", "--correct-fee", "d", "--dry-run", "--json");
  expect(JSON.parse(stdout).changes.map(({ correctsFee }: { correctsFee?: true }) => correctsFee)).toEqual([
    true,
    true,
    undefined,
    true,
  ]);
});
