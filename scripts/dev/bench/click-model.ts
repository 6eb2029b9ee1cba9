// Records one customer's clicks in the model of Convex, through the click writer of each web server.
import { createClickWriter } from "../../../lib/server/redirect/click-writer.ts";
import type { WriteOutcome } from "../../../lib/server/redirect/click.ts";
import type { StartTimer } from "../../../lib/server/redirect/timers.ts";
import { must } from "../../../lib/shared/assert.ts";
import { rounded } from "../../support/statistics.ts";
import { OPERATOR_KEY, type SimulatedServers } from "./server-model.ts";

export type ClickLoad = readonly [
  limit: "limited" | "unlimited",
  servers: number,
  perSecond: number,
  linkCount: number,
];

const POLL_MS = 20;
const VISIT = {
  accountId: "busy",
  served: "target",
  class: "billable",
  rule: "model",
  referrer: null,
  agent: null,
} as const;

export async function measureClicks(
  model: SimulatedServers,
  [limit, servers, perSecond, linkCount]: ClickLoad,
  seconds: number,
): Promise<object> {
  const send = model.addServer(true);
  const call = async <Body>(...request: Parameters<typeof send>): Promise<Body> =>
    must(await send<Body>(...request), `${request[1]} returned 503`);
  const { secret } = await call<{ secret: string }>(OPERATOR_KEY, "POST /service-keys");
  await call(secret, "PUT /customers/busy", { limits: limit === "limited" ? { clicks: 1e12 } : {} });
  const links: { link: { id: string } }[] = [];
  while (links.length < linkCount)
    links.push(await call(secret, "POST /links", { target: "https://example.com/" }, "busy"));

  const after: StartTimer = (ms, run) => {
    let isCancelled = false;
    void model.sleep(ms).then(() => isCancelled || run());
    return () => void (isCancelled = true);
  };
  let [waiting, delayMsMax] = [0, 0];
  const writers = Array.from({ length: servers }, () =>
    createClickWriter({
      async write(batch) {
        const outcome = (await model.mutation("clicks:record", batch as never)) as WriteOutcome;
        delayMsMax = Math.max(delayMsMax, model.nowMs() - batch.clicks[0]!.atMs);
        return outcome;
      },
      waitUntil: (written) => void written.then(() => (waiting -= 1)),
      spool: null,
      allowsLoss: true,
      after,
      random: model.random,
      // The writer logs the conflicts, which the model counts.
      log: () => undefined,
    }),
  );
  const pick = <Item>(items: readonly Item[]): Item => items[Math.floor(model.random() * items.length)]!;
  const [startMs, count] = [model.nowMs(), seconds * perSecond];
  for (let index = 0; index < count; index += 1) {
    const key = index.toString(16).padStart(32, "0");
    waiting += 1;
    await pick(writers).record({
      ...VISIT,
      key,
      linkId: pick(links).link.id,
      atMs: Math.floor(model.nowMs()),
    });
    await model.sleep(1000 / perSecond);
  }
  const isWaiting = (): boolean => waiting > 0;
  while (isWaiting()) await model.sleep(POLL_MS);
  const elapsedMs = model.nowMs() - startMs;
  const { usedUnits } = await call<{ usedUnits: number }>(
    secret,
    "GET /usage?feature=clicks",
    undefined,
    "busy",
  );
  if (usedUnits !== count) throw new Error(`${count} clicks were sent, but ${usedUnits} were billed`);
  return {
    "recorded per second": rounded((1000 * count) / elapsedMs, 0),
    conflicts: model.conflicts(),
    "longest delay, ms": rounded(delayMsMax, 0),
  };
}
