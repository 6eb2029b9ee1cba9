import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ROOT } from "../../scripts/support/root.ts";
import { runScript } from "./run-script.ts";

type Reply = [status: number, body: object];
const synced = (...prices: object[]): Reply => [200, { meters: [], prices, warnings: [] }];
const SOLD = synced({ feature: null, priceId: "price_1", action: "none" });
const moved = (subscriber: object): Reply => [
  200,
  { subscribers: [{ externalId: "acme", ...subscriber }], cursor: null },
];

test.each<[string, Reply[], number, RegExp]>([
  ["waits for a sync that is running", [[429, {}], SOLD, moved({ status: "current" })], 0, /1 current/],
  ["does not wait for a Stripe that is down", [[503, { detail: "Stripe is down" }]], 1, /Stripe is down/],
  [
    "names a move that it cancels",
    [SOLD, moved({ status: "current", replacesMove: true })],
    0,
    /canceled "acme".*0 scheduled, 1 canceled, 0 current/s,
  ],
  ["fails if subscribers have nothing to move to", [synced(), [400, { detail: "Cancel" }]], 1, /Cancel/],
])("stripe-sync %s", { tags: ["slow"], timeout: 60_000 }, async (_title, replies, status, output) => {
  const left: Reply[] = [[200, { plans: [{ key: "pro" }] }], ...replies];
  await using server = createServer((_request, response) => {
    const [code, body] = left.shift() ?? [500, {}];
    response.writeHead(code, { "content-type": "application/json" }).end(JSON.stringify(body));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const run = await runScript(
    [join(ROOT, "scripts/holdfast.mjs"), "stripe-sync", "--move-subscribers", "--plan", "pro"],
    {
      HOLDFAST_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
      HOLDFAST_OPERATOR_KEY: "key",
    },
  );
  expect([run.status, run.stdout + run.stderr, left]).toEqual([status, expect.stringMatching(output), []]);
});
