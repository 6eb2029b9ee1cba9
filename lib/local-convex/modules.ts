/** Loads bundles and collects their exports: functions, HTTP routes, the schema and crons. */
import { createRequire, SourceMap } from "node:module";
import { compileFunction } from "node:vm";
import type { Bundle } from "./bundle.ts";
import { directInvoker, type Handler, type HandlerResult } from "./direct/handler.ts";
import {
  type Library,
  LIBRARY_EXPORT_NAME,
  type LibraryExports,
  wrapConvexLibrary,
} from "./direct/library.ts";
import type { Invocation, UdfType } from "./invocation.ts";
import { compileTableCodec, type TableCodec } from "./values/compile-copy.ts";
import {
  compileDocumentValidator,
  compileValidator,
  type DocumentCheck,
  type ValidatorJson,
  type ValueCheck,
} from "./values/validator.ts";
import type { CronSchedule } from "./cron-schedule.ts";
import type { JsonObject } from "./values/json.ts";

/** The function object made by `query`, `mutation` or `action`. */
interface RegisteredFunction {
  isQuery?: true;
  isMutation?: true;
  isAction?: true;
  isPublic?: true;
  isInternal?: true;
  invokeQuery(args: string): Promise<string>;
  invokeMutation(args: string): Promise<string>;
  invokeAction(requestId: string, args: string): Promise<string>;
  /**
   * The function's handler, in a private field of the Convex library. If the field is missing, the function runs
   * through `invokeQuery` or `invokeMutation`.
   */
  _handler?: Handler;
  exportArgs(): string;
  exportReturns(): string;
}

export interface FunctionRecord {
  /** Canonical path: `dir/file.js:export`. */
  readonly path: string;
  readonly kind: UdfType;
  readonly isPublic: boolean;
  readonly checkArgs: ValueCheck;
  /** Null when the function declares no return type. */
  readonly checkReturns: ValueCheck | null;
  /** Runs the function. `args` is a JSON array that contains one object. */
  readonly invoke: (args: string, invocation: Invocation) => Promise<HandlerResult>;
}

export interface CronSpec {
  name: string;
  functionPath: string;
  args: JsonObject;
  schedule: CronSchedule;
}

export interface SchemaExport {
  tables: {
    tableName: string;
    indexes: { indexDescriptor: string; fields: string[] }[];
    searchIndexes: unknown[];
    vectorIndexes: unknown[];
    documentType: ValidatorJson | null;
    /** Null if the table's documents are not validated. */
    checkDocument: DocumentCheck | null;
    codec: (() => TableCodec) | null;
  }[];
  schemaValidation: boolean;
}

/** The HTTP router that a deployment's `http` module exports by default. */
export interface HttpRoutes {
  readonly isRouter: true;
  lookup(
    path: string,
    method: string,
  ): readonly [{ invokeHttpAction(request: Request): Promise<Response> }, string, string] | null;
}

export interface LoadedModules {
  functions: Map<string, FunctionRecord>;
  crons: CronSpec[];
  schema: SchemaExport | null;
  /** Null without an `http` module. */
  http: HttpRoutes | null;
  /** Maps the bundle positions in a stack trace to source positions. */
  mapStack(stack: string): string;
}

const BUNDLE_FILE = "convex-functions.js";

export function loadModules(
  bundles: Bundle[],
  globals: Record<string, unknown>,
  functionsDir: string,
): LoadedModules {
  const functions = new Map<string, FunctionRecord>();
  const loaded: LoadedModules = {
    functions,
    crons: [],
    schema: null,
    http: null,
    mapStack: createStackMapper(bundles),
  };
  for (const bundle of bundles) {
    const { [LIBRARY_EXPORT_NAME]: exported, ...modules } = evaluateBundle(bundle, globals, functionsDir);
    const library = exported === undefined ? null : wrapConvexLibrary(exported as unknown as LibraryExports);
    for (const [path, exports] of Object.entries(modules)) {
      if (path === "schema.js") loaded.schema = readSchema(exports);
      else if (path === "crons.js") loaded.crons = readCrons(exports);
      else {
        if (path === "http.js") loaded.http = readHttp(exports);
        for (const [name, value] of Object.entries(exports))
          addFunction(functions, path, name, value, library);
      }
    }
  }
  for (const { name, functionPath } of loaded.crons) {
    const kind = functions.get(functionPath)?.kind;
    if (kind === undefined || kind === "query")
      throw new Error(`Cron job "${name}" calls ${functionPath}, which is not a mutation or action.`);
  }
  return loaded;
}

/** Normalizes `dir/file`, `dir/file:export` or `dir/file.js:export` to the form `dir/file.js:export`. */
export function canonicalPath(path: string): string {
  const colon = path.indexOf(":");
  const file = colon === -1 ? path : path.slice(0, colon);
  const name = colon === -1 ? "default" : path.slice(colon + 1);
  return `${file.endsWith(".js") ? file : `${file}.js`}:${name}`;
}

/** Returns the short path used in messages: `file:export`, or `file:default` for the default export. */
export function displayPath(canonical: string): string {
  return canonical.replace(".js:", ":");
}

/** Evaluates a bundle, and returns its modules' exports by module path. */
export function evaluateBundle(
  bundle: Bundle,
  globals: Record<string, unknown>,
  functionsDir: string,
): Record<string, Record<string, unknown>> {
  const loaded = { exports: {} as Record<string, Record<string, unknown>> };
  const scope: Record<string, unknown> =
    bundle.runtime === "node"
      ? {
          Convex: globals["Convex"],
          Date: globals["Date"],
          console: globals["console"],
          require: createRequire(`${functionsDir}/package.json`),
        }
      : { ...globals, require: refuseRequire };
  const filename = `${bundle.runtime}-${BUNDLE_FILE}`;
  const run = compileFunction(bundle.code, [...Object.keys(scope), "module", "exports"], { filename });
  Reflect.apply(run, undefined, [...Object.values(scope), loaded, loaded.exports]);
  return loaded.exports;
}

function refuseRequire(name: string): never {
  throw new Error(
    `Cannot load "${name}" in the default runtime; start the module with "use node" to use Node.`,
  );
}

function addFunction(
  functions: Map<string, FunctionRecord>,
  path: string,
  name: string,
  value: unknown,
  library: Library | null,
): void {
  if (value === null || (typeof value !== "function" && typeof value !== "object")) return;
  const fn = value as RegisteredFunction;
  const kinds = [fn.isQuery && "query", fn.isMutation && "mutation", fn.isAction && "action"].filter(Boolean);
  if (kinds.length !== 1 || (fn.isPublic === true) === (fn.isInternal === true)) return;
  const kind = kinds[0] as UdfType;
  const returns = JSON.parse(fn.exportReturns()) as ValidatorJson | null;
  const canonical = `${path}:${name}`;
  const invokeLibrary = (args: string, requestId: string): Promise<string> => {
    if (kind === "action") return fn.invokeAction(requestId, args);
    return kind === "query" ? fn.invokeQuery(args) : fn.invokeMutation(args);
  };
  functions.set(canonical, {
    path: canonical,
    kind,
    isPublic: fn.isPublic === true,
    checkArgs: compileOnUse(JSON.parse(fn.exportArgs()) as ValidatorJson),
    checkReturns: returns === null ? null : compileOnUse(returns),
    invoke:
      library === null || kind === "action" || fn._handler === undefined
        ? async (args, { requestId }) => ({ text: await invokeLibrary(args, requestId), isValid: false })
        : directInvoker(library, { kind, isPublic: fn.isPublic === true }, fn._handler, returns),
  });
}

/** Most functions never run in a given process, and compiling all their validators takes a sixth of a start. */
function compileOnUse(validator: ValidatorJson): ValueCheck {
  let check: ValueCheck | undefined;
  return (value, resolveTable) => (check ??= compileValidator(validator))(value, resolveTable);
}

function readSchema(exports: Record<string, unknown>): SchemaExport {
  const schema = exports["default"] as { export(): string } | undefined;
  if (typeof schema?.export !== "function")
    throw new Error("schema must have a default export made by defineSchema().");
  const parsed = JSON.parse(schema.export()) as SchemaExport;
  for (const table of parsed.tables) {
    if (table.searchIndexes.length > 0 || table.vectorIndexes.length > 0) {
      throw new Error(
        `Table ${table.tableName}: search and vector indexes are not supported by local-convex.`,
      );
    }
    const { documentType } = table;
    const isChecked = parsed.schemaValidation && documentType !== null;
    table.checkDocument = isChecked ? compileDocumentValidator(documentType) : null;
    let codec: TableCodec | undefined;
    table.codec = isChecked ? () => (codec ??= compileTableCodec(documentType)) : null;
  }
  return parsed;
}

function readHttp(exports: Record<string, unknown>): HttpRoutes {
  const router = exports["default"] as Partial<HttpRoutes> | undefined;
  if (router?.isRouter !== true || typeof router.lookup !== "function")
    throw new Error("http must have a default export made by httpRouter().");
  return router as HttpRoutes;
}

function readCrons(exports: Record<string, unknown>): CronSpec[] {
  const crons = exports["default"] as { export(): string } | undefined;
  if (typeof crons?.export !== "function")
    throw new Error("crons must have a default export made by cronJobs().");
  const parsed = JSON.parse(crons.export()) as Record<
    string,
    { name: string; args: JsonObject[]; schedule: CronSchedule }
  >;
  return Object.entries(parsed).map(([name, spec]) => ({
    name,
    functionPath: canonicalPath(spec.name),
    args: spec.args[0] ?? {},
    schedule: spec.schedule,
  }));
}

/**
 * Returns a function that rewrites a stack trace, replacing positions in these bundles with positions in the source
 * files.
 */
export function createStackMapper(bundles: Bundle[]): (stack: string) => string {
  const maps = new Map<string, SourceMap>();
  return (stack) =>
    stack.replaceAll(
      /(default|node)-convex-functions\.js:(\d+):(\d+)/g,
      (whole, runtime: string, line, column) => {
        let map = maps.get(runtime);
        if (map === undefined) {
          const text = bundles.find((bundle) => bundle.runtime === runtime)!.sourceMap;
          maps.set(
            runtime,
            (map = new SourceMap(JSON.parse(text) as ConstructorParameters<typeof SourceMap>[0])),
          );
        }
        const entry = map.findEntry(Number(line) - 1, Number(column) - 1);
        if (!("originalSource" in entry)) return whole;
        return `../convex/${entry.originalSource}:${entry.originalLine + 1}:${entry.originalColumn + 1}`;
      },
    );
}
