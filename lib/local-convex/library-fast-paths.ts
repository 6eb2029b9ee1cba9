import { readFile } from "node:fs/promises";
import type { PartialMessage, Plugin } from "esbuild";

/*
 * Convex's library talks to its backend in JSON text, one call per row, and copies every value it converts. In one process
 * that is a large part of a small transaction. The bundle therefore appends shortcuts to some of the library's modules. Anything
 * unusual falls through to the library's own code, so results and errors are the same (tests/contract).
 */
const ADDITIONS: Readonly<Record<string, string>> = {
  // Arguments are already JSON values, and need no round trip through text.
  "server/impl/syscall.js": `
    performSyscall = (op, args) => JSON.parse(Convex.syscall(op, args));
    const throughText = performAsyncSyscall;
    const DIRECT = new Set(["1.0/get", "1.0/insert", "1.0/shallowMerge", "1.0/queryStreamNext", "local/collect"]);
    performAsyncSyscall = (op, args) => (DIRECT.has(op) ? direct(op, args) : throughText(op, args));
    async function direct(op, args) {
      try {
        return JSON.parse(await Convex.asyncSyscall(op, args));
      } catch (error) {
        throw new Error(error.message);
      }
    }`,

  // take(), first() and unique() all end here.
  "server/impl/query_impl.js": `
    const rowByRow = QueryImpl.prototype.collect;
    QueryImpl.prototype.collect = async function () {
      if (this.state.type !== "preparing") return await rowByRow.call(this);
      const { query } = this.state;
      this.state = { type: "consumed" };
      return jsonToConvex(await performAsyncSyscall("local/collect", { query }));
    };
    // Not async: a promise that only forwards another still runs the hooks that carry the current invocation.
    const checkedTake = QueryImpl.prototype.take;
    QueryImpl.prototype.take = function (n) {
      const isUsual = this.state.type === "preparing" && Number.isInteger(n) && n >= 0;
      return isUsual ? this.limit(n).collect() : checkedTake.call(this, n);
    };`,

  // Objects of one shape have their field names validated and sorted once.
  "values/value.js": `
    const UNUSUAL = Symbol();
    let shapes = { next: new Map(), count: 0 };
    function shapeOf(object) {
      if (shapes.count > 20000) shapes = { next: new Map(), count: 0 };
      let shape = shapes;
      for (const key in object) {
        let next = shape.next.get(key);
        if (next === undefined) {
          if (key === "__proto__" || !/^(?!\\$)[ -~]{1,128}$/.test(key)) return null;
          shape.next.set(key, (next = { next: new Map(), sorted: undefined }));
          shapes.count++;
        }
        shape = next;
      }
      return shape;
    }
    function plainCopy(value) {
      if (typeof value === "string" || typeof value === "boolean" || value === null) return value;
      if (typeof value === "number") return isSpecial(value) ? UNUSUAL : value;
      if (Array.isArray(value)) {
        const items = [];
        for (const item of value) items.push(plainCopy(item));
        return items.includes(UNUSUAL) ? UNUSUAL : items;
      }
      const isObject = typeof value === "object" && Object.getPrototypeOf(value) === Object.prototype;
      const shape = isObject ? shapeOf(value) : null;
      if (shape === null) return UNUSUAL;
      const copy = {};
      for (const key of (shape.sorted ??= Object.keys(value).sort())) {
        const field = value[key];
        if (field !== undefined && (copy[key] = plainCopy(field)) === UNUSUAL) return UNUSUAL;
      }
      return copy;
    }
    const encode = convexToJson;
    convexToJson = (value) => {
      const copy = plainCopy(value);
      return copy === UNUSUAL ? encode(value) : copy;
    };
    const encodePatch = patchValueToJson;
    patchValueToJson = (value) => {
      const copy = plainCopy(value);
      if (copy === UNUSUAL || typeof copy !== "object") return encodePatch(value);
      for (const key in value) if (value[key] === undefined) copy[key] = { $undefined: null };
      return copy;
    };
    function hasEncoding(value) {
      if (Array.isArray(value)) return value.some(hasEncoding);
      if (typeof value !== "object") return false;
      for (const key in value) {
        if (key.charCodeAt(0) === 36 || (typeof value[key] === "object" && hasEncoding(value[key]))) return true;
      }
      return false;
    }
    const decode = jsonToConvex;
    jsonToConvex = (value) => (hasEncoding(value) ? decode(value) : value);`,
};

/** The library declares class fields through one shared helper, which V8 cannot optimize for so many classes. */
const FIELD_DECLARATION = /__publicField\(this, "(\w+)"\);/g;

/** Each patched module, with the text in it that its patch replaces or relies on. */
const REQUIRED_TEXT: Readonly<Record<string, readonly string[]>> = {
  "server/impl/syscall.js": [
    "export function performSyscall(op, arg)",
    "export async function performAsyncSyscall(op, arg)",
  ],
  "server/impl/query_impl.js": [
    "export class QueryImpl",
    'this.state = { type: "preparing", query }',
    'this.state = { type: "consumed" }',
    "async collect()",
    "async take(n)",
    "import { jsonToConvex }",
    "import { performAsyncSyscall",
    '__publicField(this, "state");',
  ],
  "server/impl/index_range_builder_impl.js": ['__publicField(this, "rangeExpressions");'],
  "values/value.js": [
    "function isSpecial(n)",
    "export function convexToJson(value)",
    "export function patchValueToJson(value)",
    "export function jsonToConvex(value)",
  ],
};

const PATCHED_MODULES = Object.keys(REQUIRED_TEXT);

/** Fails the build if a patched module has moved, or no longer has what its patch needs. */
export const libraryFastPaths: Plugin = {
  name: "convex-fast-paths",
  setup(build) {
    const unpatched = new Set(PATCHED_MODULES);
    let importsLibrary = false;
    // This entry point imports all the patched modules.
    build.onResolve({ filter: /^convex\/server$/ }, () => void (importsLibrary = true));
    build.onLoad(
      { filter: new RegExp(`/convex/dist/esm/(${PATCHED_MODULES.join("|")})$`) },
      async ({ path }) => {
        const name = path.split("/dist/esm/").at(-1)!;
        unpatched.delete(name);
        const source = await readFile(path, "utf8");
        const missing = REQUIRED_TEXT[name]!.find((text) => !source.includes(text));
        if (missing !== undefined)
          return { errors: [patchError(name, `it does not contain \`${missing}\``)] };
        const contents = source.replaceAll(FIELD_DECLARATION, "this.$1 = undefined;");
        return { contents: contents + (ADDITIONS[name] ?? "") };
      },
    );
    build.onEnd(({ errors }) => {
      if (!importsLibrary || errors.length > 0) return null;
      return { errors: [...unpatched].map((name) => patchError(name, "the library does not load it")) };
    });
  },
};

function patchError(name: string, reason: string): PartialMessage {
  const advice = "Install the version of convex in package.json, or update library-fast-paths.ts.";
  return { text: `Cannot patch ${name} of the convex package: ${reason}. ${advice}` };
}
