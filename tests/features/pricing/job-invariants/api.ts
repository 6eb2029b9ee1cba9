import { assert } from "../../../../lib/shared/assert.ts";
import { MARKETS } from "../fairness/markets.ts";
import { billedUnitsOfLine, REFUSALS } from "../fairness/twins.ts";
import type { Customer } from "./customer.ts";
import { ALL_PLANS, type TestPlan } from "./histories.ts";
import type { NewCustomer } from "./invariants.ts";

const tokens = <Value>(value: Value | undefined) => (value === undefined ? undefined : { tokens: value });

function bodyOf({ limit, included, maxOverage, price, freeTier, fee, perDay, cap }: TestPlan): object {
  const tiers = [
    { upTo: freeTier, price: "0" },
    { upTo: null, price },
  ];
  return {
    currency: (price ?? fee) && "USD",
    limits: tokens(limit ?? null),
    included: tokens(included),
    includedPerDay: tokens(perDay),
    maxOverage: tokens(maxOverage),
    prices: tokens(freeTier ? { tiers } : price),
    fee: fee && { amount: fee },
    caps: cap && [{ key: "day", feature: "tokens", per: "day", ...cap }],
  };
}

/** Starts a server with all plans, and returns a function that creates its customers. */
export async function openApi(): Promise<NewCustomer> {
  const market = await MARKETS.local.open();
  const send = async (client: typeof market.service, request: string, body?: object) => {
    const response = await client(request, body);
    assert(response.status < 300 || REFUSALS.includes(response.code), `${request}: ${response.detail}`);
    return response;
  };
  for (const [key, plan] of Object.entries(ALL_PLANS))
    await send(market.operator, `PUT /plans/job-${key}`, { name: key, ...bodyOf(plan) });
  let count = 0;
  return async ({ plan, capUnits }): Promise<Customer<string>> => {
    const id = `c${count++}`;
    const own = market.client(market.secret, id);
    const update = (fields: object) => send(market.service, `PUT /customers/${id}`, fields);
    await update({ plan: `job-${plan}`, maxOverage: tokens(capUnits ?? undefined) });
    return {
      switchTo: (key) => update({ plan: `job-${key}` }),
      buyPack: (units) => send(market.service, `PUT /customers/${id}/grants/p${count++}`, { units }),
      async use(units, enforce) {
        const events = [{ key: `e${count++}`, units, enforce }];
        const [{ status, refusal }] = (await send(own, "POST /usage/events", { events })).results;
        assert(status === "recorded" || REFUSALS.includes(refusal?.code), `the event is ${status}`);
        return status === "recorded";
      },
      hold: async (units) => (await send(own, "POST /jobs", { key: `j${count++}`, units })).job?.id ?? null,
      extend: async (job, units) =>
        (await send(own, `POST /jobs/${job}/extend`, { units, fence: 1 })).status < 300,
      settle: (job, usedUnits) => send(own, `POST /jobs/${job}/settle`, { outcome: "completed", usedUnits }),
      async totals() {
        const totals = { units: 0, includedUnits: 0, prepaidUnits: 0, pricedUnits: 0 };
        for (const line of (await send(own, "GET /usage/statement")).lines) {
          for (const part of ["units", "includedUnits", "prepaidUnits"] as const) totals[part] += line[part];
          totals.pricedUnits += billedUnitsOfLine(line);
        }
        return totals;
      },
    };
  };
}
