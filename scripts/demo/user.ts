// Demo User, who is both the operator and a Kinde customer with links. It needs the running stack's Kinde emulator.
import { existsSync, rmSync } from "node:fs";
import { ConvexHttpClient } from "convex/browser";
import { api } from "../../convex/_generated/api.js";
import type { Agreement } from "../../lib/emulators/kinde/billing.ts";
import type { User } from "../../lib/emulators/kinde/users.ts";
import { FEATURE_CLICKS } from "../../lib/rules/billing/features.ts";
import { CLICKS_PER_BATCH_MAX } from "../../lib/rules/links/click.ts";
import { HoldfastApiError } from "../../lib/sdk/errors.ts";
import { hashApiKey } from "../../lib/server/auth/api-keys.ts";
import { must } from "../../lib/shared/assert.ts";
import { DAY_MS } from "../../lib/shared/durations.ts";
import type { RunningStack } from "../stack/options.ts";
import { CliError } from "../support/cli.ts";
import { SAMPLE_LINKS, sampleClicks } from "./sample-links.ts";
import { linksPendingFile } from "./state.ts";
import type { DemoEnvironment } from "./time.ts";

const EMAIL = "demo@example.com";
const CUSTOMER = "demo-user";
/** How long ago the user signed up. The inbox would quarantine sign-up events that are over seven days old. */
const HISTORY_MS = 6 * DAY_MS;
/** The clicks that another program adds to the meter, and that reconciliation removes. */
const STRAY_CLICKS = 7;

/**
 * Creates the user, whom the emulator's sign-in page then offers with one button. A new demo also gets the user's
 * links, a refunded click and a repaired meter. Each step is safe to repeat after an interrupted start.
 */
export async function addDemoUser(
  dataDir: string,
  stack: RunningStack,
  world: DemoEnvironment,
): Promise<void> {
  const signedUpAtMs = world.nowMs() - HISTORY_MS;
  await control(stack, "/users", {
    givenName: "Demo",
    familyName: "User",
    email: EMAIL,
    operator: true,
    signedUpAtMs,
  });
  // The plans of a custom catalogue may have no meter for clicks.
  if (!existsSync(linksPendingFile(dataDir)) || process.env["KINDE_EMULATOR_CATALOGUE"]) return;

  const state = (await control(stack, "/state")) as { users: User[]; agreements: Agreement[] };
  const user = must(
    state.users.find(({ email }) => email === EMAIL),
    "Demo User is missing",
  );
  const agreement = must(
    state.agreements.find(({ customerId }) => customerId === user.customerId),
    "Demo User has no plan",
  );
  const { service, operator } = world;
  await service("putCustomer", {
    externalId: CUSTOMER,
    name: "Demo User",
    email: EMAIL,
    kindeUserId: user.id,
  });
  // Reading the customer loads its agreement, under which the clicks are billed.
  const { accountId } = (await service("getCustomer", { externalId: CUSTOMER })).customer;
  const eventKey = await addLinks(stack, world.serviceKey, agreement.startedAtMs);
  await service("refundUsage", { customer: CUSTOMER, eventKey });
  await operator("report", { accountId });
  await control(stack, "/meter", {
    agreementId: agreement.id,
    featureKey: FEATURE_CLICKS,
    deltaUnits: STRAY_CLICKS,
  });
  await operator("reconcile", {});
  rmSync(linksPendingFile(dataDir));
}

/** Creates the links and their clicks, and returns the key of the last billed click. */
async function addLinks(
  stack: RunningStack,
  serviceKey: string,
  createdAtMs: number,
): Promise<string | undefined> {
  const caller = {
    serverSecret: stack.secrets.serverSecret,
    keyHash: hashApiKey(serviceKey),
    onBehalfOf: CUSTOMER,
  };
  const links = SAMPLE_LINKS.map(({ visits: _visits, ...link }) => ({ ...link, createdAtMs }));
  await new ConvexHttpClient(stack.convexUrl).mutation(api.links.importBatch, {
    ...caller,
    links,
    dryRun: false,
  });
  return await addSampleClicks(stack, createdAtMs, HISTORY_MS, "");
}

/** Gives the links their visits of the current cycle, after the clock has moved. */
export async function visitSampleLinks(stack: RunningStack, world: DemoEnvironment): Promise<void> {
  try {
    const { name, startMs } = (await world.service("getStatement", { customer: CUSTOMER })).cycle;
    await addSampleClicks(stack, startMs, world.nowMs() - startMs, ` ${name}`);
  } catch (error) {
    // A visitor may have deleted the customer, and a demo with a custom catalogue never had it.
    if (!(error instanceof HoldfastApiError && error.status === 404)) throw error;
  }
}

/**
 * Records a period's visits to those sample links that are still active, and returns the key of the last billed one. It
 * calls the functions directly, because a redirect cannot backdate a click.
 */
async function addSampleClicks(
  { convexUrl, secrets: { serverSecret } }: RunningStack,
  fromMs: number,
  spanMs: number,
  seed: string,
): Promise<string | undefined> {
  const convex = new ConvexHttpClient(convexUrl);
  let lastKey: string | undefined;
  for (const sample of SAMPLE_LINKS) {
    const link = await convex.query(api.links.resolve, { serverSecret, code: sample.code });
    if (!link?.isActive) continue;
    const { linkId, accountId } = link;
    const left = sampleClicks(sample, fromMs, spanMs, seed);
    lastKey = left.findLast((click) => click.class === "billable")?.key;
    while (left.length > 0) {
      const clicks = left.slice(0, CLICKS_PER_BATCH_MAX).map((click) => ({ ...click, linkId, accountId }));
      const result = await convex.mutation(api.clicks.record, { serverSecret, linkId, accountId, clicks });
      if (result.kind === "refused") throw new CliError(`cannot record the demo's clicks: ${result.reason}`);
      left.splice(0, result.count);
    }
  }
  return lastKey;
}

async function control({ kinde, secrets }: RunningStack, path: string, body?: object): Promise<unknown> {
  const response = await fetch(`${kinde.issuerUrl}/control${path}`, {
    headers: { authorization: `Bearer ${secrets.kindeControlKey}`, "content-type": "application/json" },
    ...(body && { method: "POST", body: JSON.stringify(body) }),
  });
  // A 409 means that an earlier start created the user.
  if (!response.ok && response.status !== 409)
    throw new CliError(`cannot set up the demo's user: ${await response.text()}`);
  return await response.json();
}
