/*
 * Compiles validators to JavaScript. Generic traversal code sees every object shape in the application, so V8 cannot
 * optimize it, while the generated code has one function per shape. Names and literals enter the generated code only
 * through `quote`.
 */
import { compileFunction } from "node:vm";
import { decodeId } from "./doc-id.ts";
import { ARRAY_LENGTH_MAX, DOCUMENT_NESTING_MAX, OBJECT_FIELDS_MAX } from "./check-value.ts";
import { encodeInt64, type JsonObject, type JsonValue } from "./json.ts";
import type { FieldJson, ResolveTable, ValidatorJson } from "./validator.ts";

/**
 * Validates a JavaScript value and returns its JSON form, with sorted fields, as `convexToJson` does. Returns undefined
 * if the value is invalid or unusual (bytes, NaN, anything under `v.any()`). The caller then falls back to the Convex
 * library, which produces the error messages.
 */
export type ValueEncoder = (value: unknown, resolveTable: ResolveTable) => JsonValue | undefined;

export interface TableCodec {
  /**
   * Encodes a document. It ignores the value's `_id` and `_creationTime`, and leaves a placeholder for each in the
   * result.
   */
  readonly encode: ValueEncoder;
  /** Returns a deep copy of a valid document that contains no `$`-encoded values. */
  readonly copy: (document: JsonObject) => JsonObject;
}

const quote = JSON.stringify;
const SYSTEM_FIELDS = ["_creationTime", "_id"];
const IS_OBJECT = `typeof o === "object" && o !== null && Object.getPrototypeOf(o) === Object.prototype`;
/**
 * The field names that generated code handles, a subset of those that Convex accepts. The pattern must not match
 * `__proto__`.
 */
const USUAL_NAME = /^[A-Za-z0-9][ -~]{0,127}$/;

export function compileEncoder(validator: ValidatorJson): ValueEncoder {
  const source = new Source();
  return source.link(source.encoder(validator, 1, false)) as ValueEncoder;
}

export function compileTableCodec(validator: ValidatorJson): TableCodec {
  const source = new Source();
  return source.link(
    `{ encode: ${source.encoder(validator, 1, true)}, copy: ${source.copier(validator, true)} }`,
  ) as TableCodec;
}

/**
 * Builds the generated source code, in which `o` is the input, `d` the result, `x` one member and `r` the
 * `ResolveTable`.
 */
class Source {
  private readonly functions = new Map<string, string>();

  link(expression: string): unknown {
    const declarations = [...this.functions].map(([body, name]) => `function ${name}(o, r) { ${body} }`);
    const helpers = { decodeId, encodeInt64, deepCopy, USUAL_NAME };
    const code = `"use strict"; ${declarations.join("\n")}\nreturn ${expression};`;
    return compileFunction(code, Object.keys(helpers))(...Object.values(helpers));
  }

  /** Generates a `ValueEncoder` function, and returns its name. */
  encoder(validator: ValidatorJson, depth: number, isDocument: boolean): string {
    return this.addFunction(depth > DOCUMENT_NESTING_MAX ? "" : this.encoding(validator, depth, isDocument));
  }

  /** Generates a function that copies a valid value, and returns its name. */
  copier(validator: ValidatorJson, isDocument = false): string {
    if (validator.type === "array")
      return this.addFunction(`return o.map((x) => ${this.copy(validator.value, "x")});`);
    const fields = validator.type === "object" ? fieldsOf(validator.value, isDocument) : null;
    if (fields === null) return "deepCopy";
    return this.addFunction(
      buildObject(
        fields,
        (name, field) => (field ? this.copy(field.fieldType, read(name)) : read(name)),
        read,
      ),
    );
  }

  private copy(validator: ValidatorJson, x: string): string {
    if (scalarTest(validator, x) !== null) return x;
    const members = validator.type === "union" ? validator.value : [validator];
    const [first, ...others] = members.filter((member) => scalarTest(member, x) === null);
    const copier = others.length === 0 ? this.copier(first!) : "deepCopy";
    return `(typeof ${x} === "object" && ${x} !== null ? ${copier}(${x}) : ${x})`;
  }

  private encoding(validator: ValidatorJson, depth: number, isDocument: boolean): string {
    const test = scalarTest(validator, "o");
    if (test !== null) return `if (${test}) return o;`;
    const member = (inner: ValidatorJson, x: string): string => this.encodeMember(inner, x, depth + 1);
    switch (validator.type) {
      case "bigint":
        return `if (typeof o === "bigint" && BigInt.asIntN(64, o) === o) return encodeInt64(o);`;
      case "union": {
        const tries = validator.value.map((each) => `${this.encoder(each, depth, isDocument)}(o, r)`);
        return `let d; ${tries.map((call) => `if ((d = ${call}) !== undefined) return d;`).join(" ")}`;
      }
      case "array":
        return `if (!Array.isArray(o) || o.length > ${ARRAY_LENGTH_MAX}) return; const d = [];
          for (let i = 0; i < o.length; i++) { let x = o[i]; ${member(validator.value, "x")} d.push(x); } return d;`;
      case "record":
        if (isDocument) return "";
        return `if (!(${IS_OBJECT})) return; const d = {}, keys = Object.keys(o).sort();
          if (keys.length > ${OBJECT_FIELDS_MAX}) return;
          for (let key of keys) { let x = o[key]; if (x === undefined) continue; if (!USUAL_NAME.test(key)) return;
            ${member(validator.keys, "key")} ${member(validator.values.fieldType, "x")} d[key] = x; } return d;`;
      case "object":
        return this.objectEncoding(validator.value, depth, isDocument);
      default:
        return "";
    }
  }

  private objectEncoding(shape: Record<string, FieldJson>, depth: number, isDocument: boolean): string {
    const fields = fieldsOf(shape, isDocument);
    if (fields === null) return "";
    const variable = (name: string): string => `x${fields.findIndex(([other]) => other === name)}`;
    const reads = fields.map(([name, field]) => {
      const x = variable(name);
      const check = field ? this.encodeMember(field.fieldType, x, depth + 1) : "";
      return `let ${x} = ${read(name)}; ${field?.optional === false ? "" : `if (${x} !== undefined)`} { ${check} known++; }`;
    });
    const result = buildObject(fields, (name, field) => (field ? variable(name) : "null"), variable);
    return `if (!(${IS_OBJECT})) return; let known = 0; ${reads.join("\n")}
      for (const key in o) if (o[key] !== undefined) known--;
      if (known !== 0) return; ${result}`;
  }

  /**
   * Generates a statement that replaces the variable `x` with its encoding, or returns undefined if `x` cannot be
   * encoded.
   */
  private encodeMember(validator: ValidatorJson, x: string, depth: number): string {
    const test = scalarTest(validator, x);
    if (test !== null) return `if (!(${test})) return;`;
    return `if ((${x} = ${this.encoder(validator, depth, false)}(${x}, r)) === undefined) return;`;
  }

  private addFunction(body: string): string {
    if (!this.functions.has(body)) this.functions.set(body, `f${this.functions.size}`);
    return this.functions.get(body)!;
  }
}

const read = (name: string): string => `o[${quote(name)}]`;

/** An object's field and its validator, which is null for a system field. */
type Field = readonly [name: string, field: FieldJson | null];

/**
 * Returns an object's fields in sorted order, or null if generated code could not safely read one of them, such as
 * `constructor`.
 */
function fieldsOf(shape: Record<string, FieldJson>, isDocument: boolean): Field[] | null {
  const names = Object.keys(shape);
  if (names.length + SYSTEM_FIELDS.length > OBJECT_FIELDS_MAX) return null;
  const isUsual = (name: string): boolean =>
    SYSTEM_FIELDS.includes(name) ? !isDocument : USUAL_NAME.test(name);
  if (names.some((name) => !isUsual(name) || name in Object.prototype)) return null;
  return [...names, ...(isDocument ? SYSTEM_FIELDS : [])]
    .toSorted()
    .map((name) => [name, shape[name] ?? null]);
}

/**
 * Generates the statements that return an object with these fields, in order. An optional field is omitted if its
 * `source` is undefined.
 */
function buildObject(
  fields: readonly Field[],
  valueOf: (...field: Field) => string,
  source: (name: string) => string,
): string {
  const firstOptional = fields.findIndex(([, field]) => field?.optional === true);
  const leading = firstOptional === -1 ? fields.length : firstOptional;
  const literal = fields.slice(0, leading).map(([name, field]) => `${quote(name)}: ${valueOf(name, field)}`);
  const added = fields.slice(leading).map(([name, field]) => {
    const condition = field?.optional === true ? `if (${source(name)} !== undefined) ` : "";
    return `${condition}d[${quote(name)}] = ${valueOf(name, field)};`;
  });
  return `const d = { ${literal.join(", ")} }; ${added.join("\n")} return d;`;
}

/**
 * Generates an expression that tests whether `x` is valid. Returns null if the validator's values need encoding,
 * because they differ between JavaScript and JSON.
 */
function scalarTest(validator: ValidatorJson, x: string): string | null {
  switch (validator.type) {
    case "null":
      return `${x} === null`;
    case "boolean":
      return `typeof ${x} === "boolean"`;
    case "string":
      return `(typeof ${x} === "string" && ${x}.isWellFormed())`;
    case "number":
      return `(Number.isFinite(${x}) && !Object.is(${x}, -0))`;
    case "id":
      return `(typeof ${x} === "string" && r(decodeId(${x})?.tableNumber ?? 0) === ${quote(validator.tableName)})`;
    case "literal":
      return typeof validator.value === "object" ? "false" : `Object.is(${x}, ${quote(validator.value)})`;
    case "union": {
      const tests = validator.value.map((member) => scalarTest(member, x));
      return tests.includes(null) ? null : `(${tests.join(" || ") || "false"})`;
    }
    default:
      return null;
  }
}

function deepCopy(value: JsonValue): JsonValue {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(deepCopy);
  const copy: JsonObject = {};
  for (const name in value) copy[name] = deepCopy(value[name]!);
  return copy;
}
