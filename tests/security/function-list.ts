/// <reference types="vite/client" />
import { readFileSync } from "node:fs";
import { join } from "node:path";

import type { ValidatorJson } from "../../lib/local-convex/values/validator.ts";
import type { ConvexFunctionKind } from "./world.ts";

/** The kinds of caller that a public function can accept. Each has a function builder in convex/lib/functions.ts. */
export type CallerKind = "account" | "operator" | "operatorOrService" | "server" | "service" | "signedIn";

export interface PublicFunction {
  /** The path that clients call, such as `gate:admit`. */
  readonly path: string;
  readonly kind: ConvexFunctionKind;
  readonly callerKind: CallerKind;
  readonly args: ValidatorJson & { readonly type: "object" };
}

export interface FunctionList {
  readonly publicFunctions: readonly PublicFunction[];
  readonly internalFunctions: readonly { readonly path: string; readonly kind: ConvexFunctionKind }[];
}

interface Registered {
  readonly isPublic?: true;
  readonly isInternal?: true;
  readonly isQuery?: true;
  readonly isMutation?: true;
  exportArgs(): string;
}

const modules = import.meta.glob<Record<string, unknown>>(["../../convex/**/*.ts", "!**/_generated/**"]);
const BUILDER_PATTERN =
  /^export const (\w+) = (account|operator|operatorOrService|server|service|signedIn)(?:Query|Mutation|Action)\(/gm;

/**
 * Lists every deployed function of `convex/`.
 * @throws Error for a public function that uses an unknown builder
 */
export async function listFunctions(): Promise<FunctionList> {
  const publicFunctions: PublicFunction[] = [];
  const internalFunctions: { path: string; kind: ConvexFunctionKind }[] = [];
  for (const [file, load] of Object.entries(modules)) {
    const source = readFileSync(join(import.meta.dirname, file), "utf8");
    const doors = new Map(
      [...source.matchAll(BUILDER_PATTERN)].map(([, name, callerKind]) => [name!, callerKind as CallerKind]),
    );
    const moduleName = file.slice("../../convex/".length, -".ts".length);
    for (const [name, value] of Object.entries(await load())) {
      const made = value as Registered | null;
      if (made?.isPublic !== true && made?.isInternal !== true) continue;
      const path = `${moduleName}:${name}`;
      const kind: ConvexFunctionKind = made.isQuery ? "query" : made.isMutation ? "mutation" : "action";
      if (made.isInternal === true) {
        internalFunctions.push({ path, kind });
        continue;
      }
      const callerKind = doors.get(name);
      if (callerKind === undefined)
        throw new Error(`${path} is public, but uses none of the builders in functions.ts`);
      publicFunctions.push({
        path,
        kind,
        callerKind,
        args: JSON.parse(made.exportArgs()) as PublicFunction["args"],
      });
    }
  }
  return { publicFunctions, internalFunctions };
}

/** Returns a sample value for the argument with that name, or undefined if there is none. */
export type SampleValueLookup = (name: string, isOptional: boolean) => unknown;

/**
 * Builds arguments that pass the function's validator. Strings come from `samples`, by field name. A required string
 * without a sample throws, so that every new function gets test values. Optional fields are omitted unless `samples`
 * has a value for them. The caller's credentials (`serverSecret`, `keyHash`) are not included.
 */
export function argumentsFor(
  { path, args }: PublicFunction,
  samples: SampleValueLookup,
): Record<string, unknown> {
  return valueFor(args, path, samples) as Record<string, unknown>;
}

function valueFor(type: ValidatorJson, name: string, samples: SampleValueLookup): unknown {
  switch (type.type) {
    case "object": {
      const fields = Object.entries(type.value).flatMap(([field, { fieldType, optional }]) => {
        if (name === "callers" && field === "keyHash") return [[field, "0".repeat(64)]];
        if (field === "serverSecret" || field === "keyHash") return [];
        // `units` is optional only because a count can replace it. Without either, a call would end before its checks.
        if (optional && field !== "units" && samples(field, true) === undefined) return [];
        return [[field, valueFor(fieldType, field, samples)]];
      });
      return Object.fromEntries(fields) as unknown;
    }
    case "record":
      return {};
    case "array":
      return [valueFor(type.value, name, samples)];
    case "union": {
      const text = type.value.find((member) => member.type === "string");
      const sample = text === undefined ? undefined : samples(name, false);
      if (sample !== undefined) return sample;
      return valueFor(type.value.find((member) => member.type === "null") ?? type.value[0]!, name, samples);
    }
    case "literal":
      return type.value;
    case "null":
      return null;
    case "boolean":
      return false;
    case "number": {
      const sample = samples(name, false);
      return typeof sample === "number" ? sample : 1;
    }
    case "string":
    case "id": {
      const sample = samples(name, false);
      if (sample !== undefined) return sample;
      throw new Error(`tests/security knows no value for the argument \`${name}\`: add it to the samples`);
    }
    default:
      throw new Error(`tests/security builds no value of type ${type.type} for \`${name}\``);
  }
}
