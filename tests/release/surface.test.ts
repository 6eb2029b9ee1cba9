/// <reference types="vite/client" />
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, expectTypeOf, test } from "vitest";

import type * as ai from "../../lib/sdk/ai/index.ts";
import * as sdk from "../../lib/sdk/index.ts";
import { openApiDocument } from "../../lib/server/api/router.ts";
import { PROBLEMS } from "../../lib/shared/problem.ts";
import manifest from "../../package.json" with { type: "json" };
import { ROOT } from "../../scripts/support/root.ts";
import { apiFields } from "./api-fields.ts";
import { findRemovedNames, pathsOf, RELEASES, SURFACE } from "./releases.ts";

interface Registered {
  readonly isPublic?: true;
  readonly isQuery?: true;
  readonly isMutation?: true;
  readonly isAction?: true;
  exportArgs(): string;
}

const modules = import.meta.glob<Record<string, Registered>>("../../convex/**/*.ts");

async function load(path: string): Promise<Registered> {
  const [file, name = ""] = path.split(":");
  const found = (await modules[`../../convex/${file}.ts`]?.())?.[name];
  if (found === undefined) throw new Error(`${path} was released and no longer exists`);
  return found;
}

const sdkModules = import.meta.glob<object>("../../lib/sdk/**/index.ts");
const readSources = (folder: string): string[] =>
  readdirSync(join(ROOT, folder), { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith(".ts"))
    .map((file) => readFileSync(join(ROOT, folder, file), "utf8"));

async function expectSignature(path: string, signature: string): Promise<void> {
  const [kind, ...names] = signature.split(" ");
  const found = await load(path);
  const { value: args } = JSON.parse(found.exportArgs()) as { value: Record<string, { optional: boolean }> };
  expect
    .soft({
      path,
      kind: found.isQuery ? "query" : found.isMutation ? "mutation" : "action",
      removed: findRemovedNames(names, Object.keys(args)),
      newlyRequired: Object.keys(args).filter((name) => !args[name]!.optional && !names.includes(name)),
    })
    .toEqual({ path, kind, removed: [], newlyRequired: [] });
}

test.each(RELEASES)(
  "functions that a database of $commit may have scheduled can still run",
  { timeout: 120_000 },
  async ({ commit }) => {
    const file = join(import.meta.dirname, `${commit}-scheduled.json`);
    // The first release's list has no signatures.
    const scheduled = JSON.parse(readFileSync(file, "utf8")) as Record<string, string | null>;
    for (const [path, signature] of Object.entries(scheduled)) {
      const { isMutation, isAction } = await load(path);
      expect.soft([path, isMutation ?? isAction]).toEqual([path, true]);
      if (signature !== null) await expectSignature(path, signature);
    }
  },
);

describe("release 0.11.0", { timeout: 120_000 }, () => {
  const { serverFunctions, fields, errorCodes, variables, sdkExports } = SURFACE;

  test("functions that its server calls keep their path, kind and arguments, and require no new argument", async () => {
    for (const [path, signature] of Object.entries(serverFunctions)) {
      expect.soft([path, (await load(path)).isPublic]).toEqual([path, true]);
      await expectSignature(path, signature);
    }
  });

  test("API operations keep their method, path and id", () => {
    const paths = openApiDocument()["paths"] as Record<string, Record<string, { operationId: string }>>;
    const operations = Object.entries(paths).flatMap(([path, methods]) =>
      Object.entries(methods).map(
        ([method, { operationId }]) => `${method.toUpperCase()} ${path} ${operationId}`,
      ),
    );
    expect(findRemovedNames(SURFACE.operations, operations)).toEqual([]);
  });

  test("npm scripts exist", () => {
    expect(findRemovedNames(SURFACE.commands, Object.keys(manifest.scripts))).toEqual([]);
  });

  test("API parameters and fields exist", () => {
    const current = apiFields(openApiDocument(), true);
    for (const [id, names] of Object.entries(fields))
      expect.soft([id, findRemovedNames(names.split(" "), current[id] ?? [])]).toEqual([id, []]);
  });

  test("error codes keep their status", () => {
    const current = Object.entries(PROBLEMS).map(([code, { status }]) => [code, status]);
    expect(Object.fromEntries(current)).toMatchObject(errorCodes);
  });

  test("environment variables are still named in the code", () => {
    const code = ["lib", "convex", "scripts"].flatMap(readSources).join("\n");
    expect(findRemovedNames(variables, code.match(/\b[A-Z]+_[A-Z0-9_]+/g) ?? [])).toEqual([]);
  });

  test.each(Object.entries(sdkExports))("the SDK's %s keeps its exports", async (file, names) => {
    const current = await sdkModules[`../../lib/sdk/${file}`]!();
    expect(findRemovedNames(names.split(" "), Object.keys(current))).toEqual([]);
  });

  test("the SDK's client keeps its methods", () => {
    const client = new sdk.Holdfast({ baseUrl: "http://127.0.0.1:9", apiKey: "unused" });
    const current = [...pathsOf(client), ...Object.getOwnPropertyNames(sdk.Holdfast.prototype)];
    expect(findRemovedNames(SURFACE.sdkMethods, current)).toEqual([]);
  });
});

// The type check fails when the SDK stops exporting a released type.
expectTypeOf<
  [
    sdk.Refusal,
    sdk.Api,
    sdk.Operations,
    sdk.Job,
    sdk.Limit,
    sdk.Customer,
    sdk.Link,
    sdk.Entry,
    sdk.Reminder,
    sdk.BillingEvent,
    sdk.Problems,
    sdk.Problem,
    sdk.InvalidProblem,
    sdk.OutOfRangeProblem,
    sdk.UnauthorizedProblem,
    sdk.WebhookRefusedProblem,
    sdk.LimitReachedProblem,
    sdk.HeldByRunningJobsProblem,
    sdk.NoPlanProblem,
    sdk.NoCreditsProblem,
    sdk.PaymentOverdueProblem,
    sdk.ForbiddenProblem,
    sdk.NotFoundProblem,
    sdk.MethodNotAllowedProblem,
    sdk.KeyConflictProblem,
    sdk.CustomerConflictProblem,
    sdk.CycleEndedProblem,
    sdk.CodeTakenProblem,
    sdk.LimitOfPlanProblem,
    sdk.LeaseLostProblem,
    sdk.NotRunningProblem,
    sdk.StepConflictProblem,
    sdk.TooLateProblem,
    sdk.EventRunningProblem,
    sdk.ReviewConflictProblem,
    sdk.TooLargeProblem,
    sdk.UnsupportedEncodingProblem,
    sdk.RateLimitedProblem,
    sdk.TooManyRequestsProblem,
    sdk.InternalProblem,
    sdk.LimitUnknownProblem,
    sdk.BusyProblem,
    sdk.UnavailableProblem,
    sdk.Input<"startJob">,
    sdk.Output<"startJob">,
    sdk.RequestOptions,
    sdk.HoldfastOptions,
    sdk.UsageEvent,
    sdk.ErrorCode,
    sdk.Charge,
    sdk.Outcome,
    sdk.RunningJob,
    sdk.StartedJob,
    sdk.JobOptions,
    sdk.WebhookDelivery,
    sdk.WebhookEvent,
    sdk.CapWindow,
    sdk.Grant,
    sdk.CustomerStatement,
    sdk.ApiKey,
    sdk.JobRunningProblem,
    sdk.PlanInUseProblem,
    sdk.FeatureInUseProblem,
    sdk.TypedWebhookEvent,
    sdk.WebhookEventData,
    sdk.ModelUse,
    sdk.Account,
    sdk.ModelNotAllowedProblem,
    sdk.TooManyRunningJobsProblem,
    sdk.PriceList,
    sdk.ListOperation,
    sdk.ListItem<"listJobs">,
    sdk.FeatureKey<sdk.PriceList>,
    sdk.FlagKey<sdk.PriceList>,
    sdk.PackKey<sdk.PriceList>,
    sdk.PlanKey<sdk.PriceList>,
    sdk.Offers,
    sdk.LinkBlockedProblem,
    sdk.ChildJobOptions,
    sdk.RefusalProblem,
    sdk.KindKey<sdk.PriceList>,
    sdk.AnyRunningJob,
    sdk.AnyStartedJob,
    sdk.CountedJobOptions,
    sdk.CountedUsageEvent,
    ai.RefusalProblem,
    ai.MiddlewareOptions,
    ai.ModelUsage,
  ]
>().toBeArray();
