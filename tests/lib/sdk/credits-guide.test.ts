import { readFileSync } from "node:fs";
import { compileFunction } from "node:vm";
import { expect, onTestFinished, test } from "vitest";
import { Holdfast } from "../../../lib/sdk/index.ts";
import { startHoldfast } from "../../../lib/testing/start-holdfast.ts";

test("the guide to credits sells a pack, and bills an image and a video of 5.04 seconds that takes ten minutes", async () => {
  const holdfast = await startHoldfast({ stripe: true });
  onTestFinished(() => holdfast.close());
  const { baseUrl } = holdfast;
  const guide = readFileSync(new URL("../../../docs/credits.md", import.meta.url), "utf8");
  const [setUp, link, ...work] = Array.from(guide.matchAll(/```js\n(.*?)```/gs), ([, code]) => code);
  const scope = {
    operator: new Holdfast({ baseUrl, apiKey: holdfast.operatorKey }),
    client: new Holdfast(holdfast),
    customer: "studio",
    video: { id: "video_1", seconds: 5.04 },
    makeImage: () => undefined,
    saveJobId: (video: object, jobId: string) => Object.assign(video, { jobId }),
    submit: () => holdfast.advanceMs(600_000),
  };
  const run = (code: string) =>
    compileFunction(`return (async () => {${code}})()`, Object.keys(scope))(...Object.values(scope));

  const page = new Holdfast({
    baseUrl,
    apiKey: new URL(await run(`${setUp}${link}return url;`)).hash.slice(1),
  });
  const { packs } = await page.call("listPortalOffers", {});
  const { url } = await page.call("createPortalPurchase", { offerId: packs[0]!.id, key: "order" });
  await holdfast.stripe.completeCheckout(url!);
  await run(work.join(""));
  expect((await page.call("getPortalBreakdown", { feature: "credits" })).groups).toEqual([
    { key: "Videos", units: 11, count: 1 },
    { key: "Images", units: 4, count: 1 },
  ]);
  expect((await scope.client.usage.get({ customer: "studio", feature: "credits" })).remainingUnits).toBe(485);
});
