// The steps of the guided tour at /ops/demo. Apart from moving the clock, they use only calls that a seller's backend
// can make.
import { randomUUID } from "node:crypto";
import { cycleAt, CYCLES_PER_MONTH_MAX } from "../../lib/rules/billing/cycle.ts";
import { FEATURE_CLICKS, FEATURE_TOKENS } from "../../lib/rules/billing/features.ts";
import { tourStep, type TourView } from "../../lib/server/demo.ts";
import { DAY_MS, MINUTE_MS } from "../../lib/shared/durations.ts";
import { getOwnProperty } from "../../lib/shared/own-value.ts";
import type { RunningStack } from "../stack/options.ts";
import { sendDemoChat } from "./history.ts";
import { CREDITS_PLAN, TOUR_PLAN } from "./sample-business.ts";
import { gatewayErrorResponse } from "./server.ts";
import { applyEvents, advanceDemoClock, type DemoEnvironment } from "./time.ts";
import { AGENT_CUSTOMER, runAgent } from "./agent.ts";
import { visitSampleLinks } from "./user.ts";

/** How far the tour advances the clock. 31 days reach the next renewal of every monthly subscription. */
const MONTH_MS = 31 * DAY_MS;

export function createTour(
  world: DemoEnvironment,
  stack: RunningStack,
): (body: unknown) => Promise<Response> {
  /** The time at which the running advance started, or null if the clock is not being advanced. */
  let advanceStartMs: number | null = null;
  let advanceError: string | null = null;
  return async (body) => {
    const request = tourStep.parse(body);
    if (request.step === "read") {
      // Take the progress first, so that a view without progress has all the results of the advance.
      const advancedShare = advanceStartMs && Math.min((world.nowMs() - advanceStartMs) / MONTH_MS, 1);
      const progress = { advancedShare, advanceError };
      return Response.json({ ...(await read(world, request.customer)), ...progress } satisfies TourView);
    }
    if (request.step === "advance") {
      // Respond at once, because a browser resends a request whose idle connection closes. The page polls the progress.
      if (advanceStartMs === null) {
        [advanceStartMs, advanceError] = [world.nowMs(), null];
        void advanceMonth(world, stack)
          .catch((error: Error) => (advanceError = error.message))
          .finally(() => (advanceStartMs = null));
      }
      return Response.json({});
    }
    if (advanceStartMs !== null) return gatewayErrorResponse(409, "Wait until the month has passed.");
    if (request.step === "agent") return Response.json(await runAgent(world));
    if (request.step === "refund")
      return Response.json(
        await world.service("refundUsage", { customer: AGENT_CUSTOMER, jobId: request.jobId }),
      );
    const externalId = request.customer;
    if (request.step === "chat") return await sendDemoChat(world, externalId, request.message, true);
    if (request.step === "use") {
      const event = { key: randomUUID(), customer: externalId, units: request.units, enforce: true };
      const [result] = (await world.service("recordUsageEvents", { events: [event] })).results;
      return result?.status === "recorded"
        ? Response.json({})
        : gatewayErrorResponse(402, "This usage would exceed the plan's limit.");
    }
    if (request.step === "portal")
      return Response.json(
        await world.service("createPortalSession", { externalId, allowPurchases: true, allowBilling: true }),
      );
    const page = `${stack.kinde.siteUrl}/ops/demo?${new URLSearchParams({ customer: externalId })}`;
    return Response.json(
      await world.service("createCheckoutSession", {
        externalId,
        plan: request.plan,
        successUrl: page,
        cancelUrl: page,
      }),
    );
  };
}

async function advanceMonth(world: DemoEnvironment, stack: RunningStack): Promise<void> {
  const startMs = world.nowMs();
  await applyEvents(world);
  // Advance two minutes first. If the customer upgraded in a cycle's first minute, the new plan's usage prices are
  // applied only after that minute.
  await advanceDemoClock(world, startMs + 2 * MINUTE_MS);
  await applyEvents(world);
  await advanceDemoClock(world, startMs + MONTH_MS);
  await visitSampleLinks(stack, world);
  // Advance three more minutes, because the dashboard's totals lag by up to two.
  await advanceDemoClock(world, world.nowMs() + 3 * MINUTE_MS);
}

async function read(
  world: DemoEnvironment,
  externalId: string,
): Promise<Omit<TourView, "advancedShare" | "advanceError">> {
  const { service } = world;
  const nowMs = world.nowMs();
  const { customer } = await service("getOrCreateCustomer", { externalId, plan: TOUR_PLAN });
  const [{ plans }, { features }, { invoices }] = await Promise.all([
    service("listPlans", {}),
    world.operator("listFeatures", {}),
    service("listInvoices", { externalId }),
  ]);
  // The tour's chat uses tokens. If the plan does not include tokens, show its first metered feature instead.
  const limits = { ...plans.find(({ key }) => key === customer.plan)?.limits, ...customer.limits };
  const sold = features.filter(
    ({ key, kind }) =>
      kind === undefined &&
      key !== FEATURE_CLICKS &&
      getOwnProperty(limits, key) !== 0 &&
      Object.hasOwn(limits, key),
  );
  const ownFeature = sold.some(({ key }) => key === FEATURE_TOKENS) ? null : (sold[0] ?? null);
  const usage = await service("getUsage", { customer: externalId, feature: ownFeature?.key });
  const { startMs } = usage.cycle;
  const hasRenewed = invoices.length > 0 && startMs > customer.cycleAnchorMs;
  const statement = hasRenewed ? await statementUntil(world, customer, startMs) : null;
  // The tour's chat uses tokens, which the credits plan lacks.
  const offered = plans.filter(({ key }) => key !== CREDITS_PLAN || key === customer.plan);
  return { nowMs, customer, plans: offered, ownFeature, usage, invoices, statement };
}

/**
 * Finds the statement of the cycle that ends at `endMs`. Checkout starts a new cycle, so the cycle to find can be the
 * second one of its month, with a name such as `2026-12.2`.
 */
async function statementUntil(
  { service }: DemoEnvironment,
  { externalId, cycleAnchorMs }: TourView["customer"],
  endMs: number,
): Promise<TourView["statement"]> {
  const month = cycleAt(cycleAnchorMs, endMs - 1).name;
  for (let count = 1; count <= CYCLES_PER_MONTH_MAX; count += 1) {
    const statement = await service("getStatement", {
      customer: externalId,
      cycle: count === 1 ? month : `${month}.${count}`,
    });
    if (statement.cycle.endMs >= endMs) return statement;
  }
  return null;
}
