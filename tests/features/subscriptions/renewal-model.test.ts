/** @module-tag slow */
import { expect, test } from "vitest";
import { MINUTE_MS } from "../../../lib/shared/durations.ts";
import { RandomValues, seededRandom } from "../../helpers/random-values.ts";
import { sizeForRun } from "../../helpers/size.ts";
import { EXTRAS, FEES, openRenewing, type Renewing } from "./renewing-subscriber.ts";

/*
 * Compares random requests with a model that shares no code with the product. Each request is repeated, and the
 * sequence is run again for each of its writes to Stripe, with that write failing.
 */

const FIRST_SEED = Number(process.env["HOLDFAST_TEST_SEED"] ?? 1);
const SEEDS = Array.from({ length: sizeForRun(3, 300) }, (_, index) => FIRST_SEED + index);
const REFUSED = expect.toBeOneOf([400, 409]);

type Plan = "lite" | "team" | "business" | "flat";
type Counts = Partial<Record<"sso" | "boost", number>>;
type Edit = { plan?: Plan; seats?: number; addOns?: Counts; resume?: true };
type Action = Edit | "cancel" | "move" | "decline" | "pay";

/** The fields of `next` are what the renewal changes. `price` is the present plan's. */
interface Model {
  now: { plan: Plan; price: number; seats: number; addOns: Counts };
  next: { plan?: Plan; price?: number; seats?: number; addOns: Counts; move?: number; isCanceled?: boolean };
  listed: Record<Plan, number>;
  unpaid?: Edit;
  isCanceledSinceUnpaid?: boolean;
  isDeclined?: boolean;
  charges: number;
}

function renewalOf({ now, next }: Model): number {
  const { sso = 0, boost = 0 } = { ...now.addOns, ...next.addOns };
  const seats = (next.plan ?? now.plan) === "flat" ? 1 : (next.seats ?? now.seats);
  return next.isCanceled
    ? 0
    : (next.price ?? next.move ?? now.price) * seats + sso * FEES.sso + boost * FEES.boost;
}

/** Makes an edit that is paid, or needs no payment. */
function applyEdit(
  { now, next, listed }: Model,
  { plan, seats, addOns = {}, resume }: Edit,
  isNow: boolean,
): void {
  const isOther = plan !== undefined && plan !== now.plan;
  if (resume || isOther) next.isCanceled = false;
  if (plan && next.plan && plan !== next.plan && (next.seats ?? 0) > now.seats) next.seats = undefined;
  if (plan)
    Object.assign(
      next,
      isOther && !isNow ? { plan, price: listed[plan] } : { plan: undefined, price: undefined },
    );
  if (seats) next.seats = isNow || seats === now.seats ? undefined : seats;
  for (const [key, count] of Object.entries(addOns) as [keyof Counts, number][])
    if (isNow || count === (now.addOns[key] ?? 0)) delete next.addOns[key];
    else next.addOns[key] = count;
  if (!isNow) return;
  if (isOther) [now.plan, now.price, next.move] = [plan, listed[plan], undefined];
  const newSeats = now.plan === "flat" ? 1 : (seats ?? now.seats);
  if (newSeats !== now.seats) next.seats = undefined;
  Object.assign(now, { seats: newSeats, addOns: { ...now.addOns, ...addOns } });
}

type Outcome = "refused" | "now" | "later";

/** Returns whether the request is refused, applies now, or changes only the renewal. */
function step(model: Model, action: Action): Outcome {
  const { now, next, listed, unpaid } = model;
  if (typeof action === "object") return edit(model, action);
  if (action === "cancel") next.isCanceled = model.isCanceledSinceUnpaid = true;
  if (action === "decline" || action === "pay") model.isDeclined = action === "decline";
  if (action === "pay" && unpaid) {
    applyEdit(model, unpaid, true);
    next.isCanceled ||= model.isCanceledSinceUnpaid;
    [model.unpaid, model.charges] = [undefined, model.charges + 1];
  }
  if (action === "move") {
    const move = listed[now.plan] === now.price ? undefined : listed[now.plan];
    const price = next.plan && listed[next.plan];
    if (unpaid && (move !== next.move || price !== next.price)) return "refused";
    Object.assign(next, { move, price });
  }
  return "later";
}

function edit(model: Model, request: Edit): Outcome {
  const { now, listed, unpaid } = model;
  const { plan = now.plan, seats = plan === "flat" ? 1 : now.seats, addOns = {} } = request;
  const rises = [
    plan === now.plan ? seats - now.seats : listed[plan] * seats - now.price * now.seats,
    ...(["sso", "boost"] as const).map(
      (key) => (addOns[key] ?? now.addOns[key] ?? 0) - (now.addOns[key] ?? 0),
    ),
  ];
  const [isHigher, isLower] = [rises.some((rise) => rise > 0), rises.some((rise) => rise < 0)];
  if ((isHigher && isLower) || (plan === "flat" && seats > 1)) return "refused";
  if (isHigher && model.isDeclined) {
    [model.unpaid, model.isCanceledSinceUnpaid] = [request, false];
    return "now";
  }
  const isNow = isHigher || (!isLower && plan !== now.plan);
  const namesUnpaid =
    unpaid?.plan && unpaid.plan !== now.plan
      ? request.plan !== undefined
      : (request.seats !== undefined && (unpaid?.seats ?? now.seats) !== now.seats) ||
        (["sso", "boost"] as const).some(
          (key) => key in addOns && (unpaid?.addOns?.[key] ?? 0) > (now.addOns[key] ?? 0),
        );
  if (isNow || isLower || namesUnpaid) model.unpaid = undefined;
  if (request.resume) model.isCanceledSinceUnpaid = false;
  if (isHigher) model.charges += 1;
  applyEdit(model, request, isNow);
  return isNow ? "now" : "later";
}

function randomActions(seed: number): Action[] {
  const random = new RandomValues(seededRandom(seed));
  const fields = (): Edit =>
    random.pick<() => Edit>([
      () => ({ plan: random.pick(["lite", "team", "business", "flat"]) }),
      () => ({ seats: random.pick([1, 4, 9, 10, 11, 12]) }),
      () => ({ addOns: { sso: random.below(2) } }),
      () => ({ addOns: { boost: random.pick([0, 2, 4, 5]) } }),
    ])();
  const action = (): Action =>
    random.pick<() => Action>([
      fields,
      fields,
      fields,
      () => ({ ...fields(), ...fields() }),
      () => random.pick<Action>([{ resume: true }, { ...fields(), resume: true }]),
      () => "cancel",
      () => random.pick<Action>(["move", "decline"]),
    ])();
  const actions = Array.from({ length: 2 + random.below(4) }, action);
  return [
    ...actions,
    ...(actions.includes("decline") && random.below(3) > 0 ? (["pay"] as const) : []),
    { resume: true },
  ];
}

async function send(s: Renewing, action: Action): Promise<number> {
  if (action === "decline") s.stripe.declining.add(s.subscription.customer);
  else if (action === "pay") s.stripe.recover(s.subscription);
  else
    return (
      await (action === "cancel"
        ? s.acme.cancel()
        : s.acme.edit(action === "move" ? { prices: "current" } : action))
    ).status;
  return 200;
}

/** Runs the actions, and fails the write with the number `failed`. Returns what happened, and what the model expects. */
async function run(actions: Action[], failed = 0, fault: "400" | "503" | "lost" = "503") {
  const s = await openRenewing({ addOns: EXTRAS });
  const model: Model = {
    now: { plan: "team", price: FEES.team, seats: 10, addOns: { ...EXTRAS } },
    next: { addOns: {} },
    listed: { ...FEES },
    charges: 0,
  };
  let writes = 0;
  s.stripe.fault = (_, method, path) =>
    method === "POST" && /subscription|invoices/.test(path) && ++writes === failed ? fault : null;
  const settled = async (): Promise<number> => {
    await s.deliver();
    await s.tick(3 * MINUTE_MS);
    await s.deliver();
    return await s.announced();
  };
  const [seen, expected]: [object[], object[]] = [[], []];
  for (const action of actions) {
    if (action === "move") {
      model.listed.team += 1;
      await s.reprice("team", { fee: { amount: String(model.listed.team), perSeat: true } });
    }
    const [before, outcome] = [renewalOf(model), step(model, action)];
    const quoted = typeof action === "object" && outcome !== "refused" && model.unpaid !== action;
    if (quoted)
      seen.push({
        quoted: Number((await s.acme.edit({ ...action, dryRun: true })).quote.renewal?.monthlyAmount ?? 0),
      });
    if (quoted) expected.push({ quoted: renewalOf(model) });
    const status = await send(s, action);
    // Without a repeat, a request that Stripe refused changes nothing, and a failed change of the renewal is completed.
    if (status === 400 || (status === 503 && outcome === "later")) {
      seen.push({ status, renewal: await settled() });
      expected.push({ status, renewal: status === 400 ? before : renewalOf(model) });
    }
    // The failing write can be one of the repeat's, which then needs a repeat too.
    const wasAhead = writes < failed;
    let repeat = await send(s, action);
    if (wasAhead && writes >= failed) repeat = await send(s, action);
    const renewal = await settled();
    const { plan, seats } = await s.acme.get();
    seen.push({ action, repeat, renewal, plan, seats, charges: s.charges().length });
    expected.push({
      action,
      repeat: outcome === "refused" ? REFUSED : 200,
      renewal: renewalOf(model),
      plan: model.now.plan,
      seats: model.now.seats,
      charges: model.charges,
    });
  }
  s.stripe.fault = () => null;
  seen.push({ invoiced: await s.renew(), reviews: await s.reviews() });
  expected.push({ invoiced: renewalOf(model), reviews: [] });
  await s.backend.close();
  return { seen, expected, writes };
}

test.each(SEEDS)(
  "seed %i: the subscription renews as the model does, whichever write fails",
  { timeout: 120_000 },
  async (seed) => {
    const actions = randomActions(seed);
    const plain = await run(actions);
    expect(plain.seen).toEqual(plain.expected);
    for (let failed = 1; failed <= plain.writes; failed += 1) {
      const fault = (["503", "lost", "400"] as const)[(seed + failed) % 3];
      const { seen, expected } = await run(actions, failed, fault);
      expect(seen, `write ${failed} fails with ${fault}`).toEqual(expected);
    }
  },
);
