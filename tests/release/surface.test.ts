/// <reference types="vite/client" />
import { expect, test } from "vitest";

import { openApiDocument } from "../../lib/server/api/router.ts";
import manifest from "../../package.json" with { type: "json" };
import released from "./89bf7d2.json" with { type: "json" };

interface Registered {
  readonly isPublic?: true;
  readonly isQuery?: true;
  readonly isMutation?: true;
  readonly isAction?: true;
  exportArgs(): string;
}

const modules = import.meta.glob<Record<string, Registered>>("../../convex/*.ts");

async function load(path: string): Promise<Registered> {
  const [file, name = ""] = path.split(":");
  const found = (await modules[`../../convex/${file}.ts`]?.())?.[name];
  if (found === undefined) throw new Error(`${path} was released and no longer exists`);
  return found;
}

test("released public functions keep their path, kind and arguments, and require no new argument", async () => {
  for (const [path, signature] of Object.entries(released.publicFunctions)) {
    const [kind, ...names] = signature.split(" ");
    const found = await load(path);
    const { value: args } = JSON.parse(found.exportArgs()) as {
      value: Record<string, { optional: boolean }>;
    };
    expect
      .soft({
        path,
        isPublic: found.isPublic,
        kind: found.isQuery ? "query" : found.isMutation ? "mutation" : "action",
        removed: names.filter((name) => !(name in args)),
        newlyRequired: Object.keys(args).filter((name) => !args[name]!.optional && !names.includes(name)),
      })
      .toEqual({ path, isPublic: true, kind, removed: [], newlyRequired: [] });
  }
}, 120_000);

test("functions that a released database may have scheduled can still be scheduled", async () => {
  for (const path of released.scheduledFunctions) {
    const { isMutation, isAction } = await load(path);
    expect.soft([path, isMutation ?? isAction]).toEqual([path, true]);
  }
});

test("released API operations keep their method, path and id", () => {
  const paths = openApiDocument()["paths"] as Record<string, Record<string, { operationId: string }>>;
  const operations = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(
      ([method, { operationId }]) => `${method.toUpperCase()} ${path} ${operationId}`,
    ),
  );
  expect(released.operations.filter((operation) => !operations.includes(operation))).toEqual([]);
});

test("released npm scripts exist", () => {
  expect(released.commands.filter((name) => !(name in manifest.scripts))).toEqual([]);
});
