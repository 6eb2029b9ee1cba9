// An oxlint plugin. A folder of lib or convex/model may use only earlier folders, and nothing imports a Convex entry file.
import { readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));

const LIB_LAYERS = `
  shared stripe-emulator sdk local-convex retention archive lab
  reviews billing links usage ledger gate pricing statements business gateway
  kinde webhooks inbox stripe kinde-emulator
  server doctor testing simulator`
  .trim()
  .split(/\s+/);

const MODEL_README = "convex/model/README.md";
const SECTION = readFileSync(join(ROOT, MODEL_README), "utf8")
  .split("\n## ")
  .find((text) => text.startsWith("Layers"));
const MODEL_LAYERS = [...(SECTION ?? "").matchAll(/^\| `(\w+)` \|/gm)].map(([, folder]) => folder);

const TREES = [
  { prefix: "lib/", layers: LIB_LAYERS, listedIn: "scripts/lint/layers.mjs" },
  { prefix: "convex/model/", layers: MODEL_LAYERS, listedIn: MODEL_README },
];

const ENTRY_FILE = /^convex\/(?!(?:_generated|lib|model|tables)\/|schema(?:\.ts)?$)/;

/**
 * Why a file may not use another, or null if it may. Both paths start at the repository's root.
 * @param {string} file
 * @param {string} target
 * @returns {string | null}
 */
export function layerError(file, target) {
  if (ENTRY_FILE.test(target)) return "Do not import an entry file. Move shared code to convex/model.";
  if (/^convex\/(?:lib|tables)\//.test(file) && target.startsWith("convex/model/"))
    return "Builders and tables must not import convex/model.";
  const tree = TREES.find(({ prefix }) => file.startsWith(prefix) && target.startsWith(prefix));
  if (tree === undefined) return null;
  const { prefix, layers, listedIn } = tree;
  const [own = "", used = ""] = [file, target].map((path) => path.slice(prefix.length).split("/")[0]);
  const unlisted = [own, used].find((folder) => !layers.includes(folder));
  if (unlisted !== undefined) return `Add ${unlisted} to the layers in ${listedIn}.`;
  if (layers.indexOf(used) <= layers.indexOf(own)) return null;
  return `${prefix}${own} cannot use ${used}, which is a later layer. See ${listedIn}.`;
}

/** @param {{ filename: string, report(problem: { node: unknown, message: string }): void }} context */
function create(context) {
  const file = relative(ROOT, context.filename);
  /** @type {(node: unknown, target: string) => void} */
  const check = (node, target) => {
    const message = layerError(file, target);
    if (message !== null) context.report({ node, message });
  };
  /** @param {{ source?: { value?: string } | null }} node */
  const checkImport = (node) => {
    if (node.source?.value?.startsWith(".")) check(node, join(dirname(file), node.source.value));
  };
  return {
    ImportDeclaration: checkImport,
    ImportExpression: checkImport,
    ExportNamedDeclaration: checkImport,
    ExportAllDeclaration: checkImport,
    /** @param {{ property: { name: string } }} node */
    'MemberExpression[object.object.name="internal"][object.property.name="model"]': (node) =>
      check(node, `convex/model/${node.property.name}`),
    /** @param {unknown} node */
    'CallExpression[callee.property.name=/^(query|insert)$/][arguments.0.value="reviews"]': (node) => {
      if (file.startsWith("convex/") && !file.startsWith("convex/model/reviews/"))
        context.report({ node, message: "Read and write reviews through convex/model/reviews." });
    },
  };
}

export default { meta: { name: "holdfast" }, rules: { layers: { create } } };
