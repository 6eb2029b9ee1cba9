// An oxlint plugin that enforces the layering of imports. A folder in one of the `TREES`
// may import only the folders listed before it. Product code must not import a stand-in (see `STAND_INS`) or a development
// tool, and no Convex module may import an entry file. The folders of app share code only through app/components.
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));

const THIS_FILE = "scripts/dev/lint/layers.ts";

const PRODUCT = ["shared", "sdk", "rules", "providers", "server", "doctor"];
/** Local replacements for Convex, Kinde and Stripe. Only scripts and tests may import both these and the product. */
const STAND_INS = ["local-convex", "emulators", "testing"];
/**
 * Folders that must not import the product's logic. Otherwise a bug in the product could be repeated, and so hidden, by
 * the engine that runs it or by the emulated invoices that check it.
 */
const INDEPENDENT = ["lib/local-convex/", "lib/emulators/stripe/"];
const RULE_LAYERS = `
  accounts operations archive labs reviews billing links usage ledger metering
  gate pricing catalog subscriptions statements dashboard gateway webhooks inbox`
  .trim()
  .split(/\s+/);

const MODEL_LAYERS = `
  records reviews catalog pricing ledger gate providers links usage stripe metering statements
  accounts inbox customers invoices subscriptions dashboard archive planEdits operations labs`
  .trim()
  .split(/\s+/);

const SUBSCRIPTION_LAYERS = `
  readState reviews catchUp unfinished emails packs renewals reads sales changes
  topUps offers payments attach hosted operatorActions`
  .trim()
  .split(/\s+/);

const COMPONENT_LAYERS = `
  ui queries forms lists billing usage jobs links entries statements keys session`
  .trim()
  .split(/\s+/);

/** An import is checked against the first of these trees that contains both files. */
const TREES = [
  { prefix: "lib/rules/", layers: RULE_LAYERS },
  { prefix: "lib/providers/", layers: ["kinde", "stripe"] },
  { prefix: "lib/", layers: [...PRODUCT, ...STAND_INS] },
  { prefix: "convex/model/subscriptions/", layers: SUBSCRIPTION_LAYERS },
  { prefix: "convex/model/", layers: MODEL_LAYERS },
  { prefix: "app/components/", layers: COMPONENT_LAYERS },
];

const isStandIn = (path: string) => STAND_INS.some((folder) => path.startsWith(`lib/${folder}/`));

/** The folder of app/ that contains the path, such as "ops". Undefined for any other path. */
const appFolder = (path: string) => /^app\/([^/]+)\//.exec(path)?.[1];

const ENTRY_FILE = /^convex\/(?!(?:_generated|lib|model|tables)\/|schema(?:\.ts)?$)/;

/**
 * Returns the reason why `file` may not import `target`, or null if it may. Both paths are relative to the repository's
 * root.
 */
export function layerError(file: string, target: string): string | null {
  if (target.startsWith("scripts/dev/") && !file.startsWith("scripts/dev/"))
    return "Only tools and tests may import scripts/dev, which is not in the package.";
  if (file.startsWith("scripts/")) return null;
  if (isStandIn(target) && !isStandIn(file))
    return "The product must not import a stand-in. Move shared code to lib/shared.";
  const standIn = INDEPENDENT.find((folder) => file.startsWith(folder));
  if (standIn !== undefined && !target.startsWith(standIn) && !target.startsWith("lib/shared/"))
    return `${standIn} may import only lib/shared, so that it shares no rule with the product.`;
  if (/^(?:convex|lib)\//.test(file) && ENTRY_FILE.test(target))
    return "Do not import an entry file. Move shared code to convex/model.";
  if (/^convex\/(?:lib|tables)\//.test(file) && target.startsWith("convex/model/"))
    return "Builders and tables must not import convex/model.";
  if (file.startsWith("app/components/") && target.startsWith("app/") && appFolder(target) !== "components")
    return "app/components must not import the rest of app. Move shared code to app/components.";
  if (![undefined, "components", appFolder(file)].includes(appFolder(target)))
    return `Only app/${appFolder(target)} may import its files. Move shared code to app/components.`;
  const tree = TREES.find(({ prefix }) => file.startsWith(prefix) && target.startsWith(prefix));
  if (tree === undefined) return null;
  const { prefix, layers } = tree;
  const [own = "", used = ""] = [file, target].map((path) => path.slice(prefix.length).split(/[/.]/)[0]);
  const unlisted = [own, used].find((folder) => !layers.includes(folder));
  if (unlisted !== undefined) return `Add ${unlisted} to the layers in ${THIS_FILE}.`;
  if (layers.indexOf(used) <= layers.indexOf(own)) return null;
  return `${prefix}${own} cannot use ${used}, which is a later layer. See ${THIS_FILE}.`;
}

function create(context: { filename: string; report(problem: { node: unknown; message: string }): void }) {
  const file = relative(ROOT, context.filename);
  const check: (node: unknown, target: string) => void = (node, target) => {
    const message = layerError(file, target);
    if (message !== null) context.report({ node, message });
  };
  const checkImport = (node: { source?: { value?: string } | null }) => {
    const source = node.source?.value ?? "";
    if (source.startsWith(".")) check(node, join(dirname(file), source));
    // The package can import itself by name.
    else if (source === "holdfast/testing") check(node, "lib/testing/start-holdfast.ts");
    else if (source.startsWith("holdfast/")) check(node, source.slice("holdfast/".length));
  };
  return {
    ImportDeclaration: checkImport,
    ImportExpression: checkImport,
    ExportNamedDeclaration: checkImport,
    ExportAllDeclaration: checkImport,
    'MemberExpression[object.object.name="internal"][object.property.name="model"]': (node: {
      property: { name: string };
    }) => check(node, `convex/model/${node.property.name}`),
    'CallExpression[callee.property.name=/^(query|insert)$/][arguments.0.value="reviews"]': (
      node: unknown,
    ) => {
      if (file.startsWith("convex/") && !file.startsWith("convex/model/reviews/"))
        context.report({ node, message: "Read and write reviews through convex/model/reviews." });
    },
  };
}

export default { meta: { name: "holdfast" }, rules: { layers: { create } } };
