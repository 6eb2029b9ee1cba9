import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { compileFunction } from "node:vm";
import { expect, onTestFinished, test } from "vitest";
import { Holdfast, type PriceList } from "../../../lib/sdk/index.ts";
import { startHoldfast } from "../../../lib/testing/start-holdfast.ts";

/** Serves one answer of 1,000 input and 500 output tokens. */
async function openModel() {
  const message = { role: "assistant", content: "Hi" };
  const usage = { prompt_tokens: 1_000, completion_tokens: 500 };
  const answer = JSON.stringify({ choices: [{ index: 0, message, finish_reason: "stop" }], usage });
  const server = createServer((request, response) => {
    request
      .resume()
      .on("end", () => response.writeHead(200, { "content-type": "application/json" }).end(answer));
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => server.close().closeAllConnections());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("the guide to credits sells Pro and a pack, bills images, chat and a video, and changes a rate", async () => {
  const holdfast = await startHoldfast({ stripe: true, startMs: Date.parse("2027-01-31T23:00Z") });
  onTestFinished(() => holdfast.close());
  const { baseUrl, apiKey, operatorKey } = holdfast;
  const guide = readFileSync(new URL("../../../docs/credits.md", import.meta.url), "utf8");
  const blocks = Array.from(guide.matchAll(/```js\n(.*?)```/gs), ([, code]) => code!);
  const [list, clients, link, image, balance, chat, hold, settle, newRate] = blocks;
  const file = list!.replace("export default", "return").replace("127.0.0.1:11434", await openModel());
  const operator = new Holdfast({ baseUrl, apiKey: operatorKey });
  const push = (code: string) => operator.call("pushPriceList", compileFunction(code)() as PriceList);
  expect((await push(file)).warnings).toEqual([]);
  await operator.call("syncPlanToStripe", { key: "pro" });

  const pageOf = (url: string) => new Holdfast({ baseUrl, apiKey: new URL(url).hash.slice(1) });
  const scope = {
    Holdfast,
    process: { env: { HOLDFAST_URL: baseUrl, HOLDFAST_API_KEY: apiKey, HOLDFAST_OPERATOR_KEY: operatorKey } },
    console: { log: () => undefined },
    wait: () => holdfast.advanceMs(600_000),
    async buy(url: string) {
      for (const section of ["plans", "packs"] as const) {
        const [offer] = (await pageOf(url).call("listPortalOffers", {}))[section];
        const checkout = await pageOf(url).call("createPortalPurchase", { offerId: offer!.id, key: section });
        await holdfast.stripe.completeCheckout(checkout.url!);
      }
    },
  };
  const app = [
    clients!.replace(/^import.*/, ""),
    link,
    "await buy(url);",
    image,
    balance,
    chat,
    hold,
    "await wait();",
    settle,
  ];
  const run = compileFunction(`return (async () => {${app.join("")} return url; })()`, Object.keys(scope));
  const page = pageOf(await run(...Object.values(scope)));
  expect((await page.call("getPortalBreakdown", { feature: "credits" })).groups).toMatchObject([
    { key: "video", units: 500_000, usedCount: 1 },
    { key: "image", units: 80_000, usedCount: 2 },
    { key: "model", units: 700 },
  ]);
  const client = new Holdfast(holdfast);
  const request = { customer: "studio", feature: "credits" };
  expect((await client.usage.get(request)).remainingUnits).toBe(3_000_000 - 580_700);

  await push(file.replace(/^ *image:.*\n/m, newRate!));
  const imageRate = async () => (await client.kinds.list()).kinds[0]?.units;
  expect(await imageRate()).toBe(40_000);
  await holdfast.advanceMs(3_600_000);
  expect(await imageRate()).toBe(50_000);
});
