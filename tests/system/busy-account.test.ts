import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { expect, inject, test } from "vitest";
import {
  OPERATOR_KEY,
  type SimulatedServers,
  withSimulatedServers,
} from "../../scripts/dev/bench/server-model.ts";
import { recordClicks } from "../features/links/clicking.ts";

/* Long writes beside ordinary traffic, on the model of Convex, where transactions run together and conflict. */

type World = Awaited<ReturnType<typeof openWorld>>;

async function openWorld(model: SimulatedServers) {
  const server = model.addServer(true);
  const client = (key: string, customer?: string) => (line: string, body?: object) =>
    // oxlint-disable-next-line typescript/no-explicit-any -- tests assert the shapes
    server<any>(key, line, body, customer);
  const operator = client(OPERATOR_KEY);
  const { secret } = await operator("POST /service-keys");
  await client(secret)("PUT /customers/busy", { limits: { tokens: 1e12 }, jobsPerMinute: 1e6 });
  return {
    model,
    busy: client(secret, "busy"),
    /** Runs `work` while `each` starts at this rate. Returns the work's result, and how often `each` ran. */
    async beside<Result>(
      this: void,
      perSecond: number,
      each: (index: number) => Promise<unknown>,
      work: () => Promise<Result>,
    ) {
      const started: Promise<unknown>[] = [];
      const state = { isDone: false };
      const traffic = async () => {
        while (!state.isDone) {
          started.push(each(started.length));
          await model.sleep(1000 / perSecond);
        }
      };
      const [result] = await Promise.all([work().finally(() => (state.isDone = true)), traffic()]);
      return { result, count: (await Promise.all(started)).length };
    },
  };
}

function onConvex(run: (world: World) => Promise<void>) {
  const file = join(mkdtempSync(join(inject("runFolder"), "busy-")), "model.sqlite");
  return withSimulatedServers(file, 1, async (model) => run(await openWorld(model)));
}

test("1,000 clicks are refunded while ten links get 20 clicks a second", { timeout: 180_000 }, async () => {
  await onConvex(async ({ model, busy, beside }) => {
    const ids: string[] = [];
    while (ids.length < 10) ids.push((await busy("POST /links", { target: "https://example.com/" })).link.id);
    await recordClicks(model, ids[0]!, 1000);
    const toMs = Math.floor(model.nowMs());
    const { result, count } = await beside(
      20,
      (index) => recordClicks(model, ids[index % 10]!, 1),
      () => busy("POST /usage/refunds", { linkId: ids[0], toMs }),
    );
    expect(result).toMatchObject({ refund: { refundedUnits: 1000 }, progress: { isDone: true } });
    expect(count).toBeGreaterThan(20);
    expect((await busy("GET /usage/statement")).lines).toMatchObject([{ feature: "clicks", units: count }]);
  });
});
