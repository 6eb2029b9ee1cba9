// An oxlint plugin: a folder of convex/model may use only the folders that its README lists before it.
import { readFileSync } from "node:fs";
import { dirname, relative, resolve, sep } from "node:path";
import { fileURLToPath } from "node:url";

const MODEL = fileURLToPath(new URL("../../convex/model", import.meta.url));
const SECTION = readFileSync(resolve(MODEL, "README.md"), "utf8")
  .split("\n## ")
  .find((text) => text.startsWith("Layers"));
const LAYERS = [...(SECTION ?? "").matchAll(/^\| `(\w+)` \|/gm)].map(([, folder]) => folder);

/** @param {string} path */
const layerOf = (path) => relative(MODEL, path).split(sep)[0] ?? "";

/** @typedef {{ filename: string, report(problem: { node: unknown, message: string }): void }} Context */

/** @param {Context} context */
function create(context) {
  const own = layerOf(context.filename);
  /** @type {(node: unknown, used: string) => void} */
  const check = (node, used) => {
    if (LAYERS.includes(own) && LAYERS.indexOf(used) <= LAYERS.indexOf(own)) return;
    const message = LAYERS.includes(own)
      ? `convex/model/${own} cannot use ${used}, which is a later layer. See convex/model/README.md.`
      : `Add ${own} to the layers in convex/model/README.md.`;
    context.report({ node, message });
  };
  /** @param {{ source?: { value: string } | null }} node */
  const checkImport = (node) => {
    if (node.source?.value.startsWith("."))
      check(node, layerOf(resolve(dirname(context.filename), node.source.value)));
  };
  return {
    ImportDeclaration: checkImport,
    ExportNamedDeclaration: checkImport,
    ExportAllDeclaration: checkImport,
    /** @param {{ property: { name: string } }} node */
    'MemberExpression[object.object.name="internal"][object.property.name="model"]': (node) =>
      check(node, node.property.name),
  };
}

export default { meta: { name: "holdfast" }, rules: { layers: { create } } };
