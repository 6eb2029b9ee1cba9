import { expect, test } from "vitest";
import { snapshotTsOf } from "../../../convex/model/links/parallelClicks.ts";
import { convexApi } from "../../../lib/server/backend/convex-functions.ts";
import { openPricedProduct } from "../../helpers/pricing.ts";
import { makeClick } from "./redirect/helpers.ts";

/* One batch at a time. tests/system/busy-account.test.ts has the concurrent ones. */

async function setUp(clicks: number, concurrency = 2) {
  const { acme, service, backend, convex } = await openPricedProduct(
    null,
    { limits: { clicks } },
    { concurrency },
  );
  const linkId: string = (await acme("POST /links", { target: "https://example.com/" })).link.id;
  return {
    async setLimit(this: void, limit: number | null) {
      await backend.advanceMs(1000);
      await service("PUT /customers/acme", { limits: { clicks: limit } });
    },
    send: (...classes: string[]) =>
      convex.mutation(convexApi.clicks.record, {
        linkId,
        accountId: "",
        clicks: classes.map((each) =>
          makeClick({
            linkId,
            atMs: Math.floor(backend.nowMs()),
            ...(each === "inactive_page" ? { class: "billable", served: each } : { class: each }),
          }),
        ),
      }),
    account: async () => (await backend.readAll("accounts"))[0],
  };
}
const billable = (count: number) => Array<string>(count).fill("billable");

test("visits that were not sent to the target do not cut a batch", async () => {
  const { send } = await setUp(600);
  await send("billable");
  expect(await send(...Array<string>(64).fill("inactive_page"))).toMatchObject({ count: 64 });
});

test("a batch is cut after its share of billable clicks, and is whole again for the last 512", async () => {
  const { send } = await setUp(520);
  expect([
    await send(...billable(4)),
    await send("bot", ...billable(4), "bot", ...billable(2)),
    await send(...billable(10)),
    await send(...billable(10)),
  ]).toEqual([
    { kind: "written", count: 4, isLimited: true },
    { kind: "written", count: 6 },
    { kind: "written", count: 4 },
    { kind: "written", count: 10, isLimited: true },
  ]);
});

test("an account stores its share only while it has a limit", async () => {
  const { send, setLimit, account } = await setUp(20_000);
  await send("billable");
  expect(await account()).toMatchObject({ parallelClickUnits: 128 });
  await setLimit(null);
  await send("billable");
  expect(await account()).not.toHaveProperty("parallelClickUnits");
});

test("an engine that runs one mutation at a time stores no share", async () => {
  const { send, account } = await setUp(20_000, 1);
  await send("billable");
  expect(await account()).not.toHaveProperty("parallelClickUnits");
});

test("only a backend that lacks the call has no snapshot timestamp", () => {
  const failingWith = (message: string) => () =>
    snapshotTsOf({
      meta: {
        getSnapshotTs() {
          throw new Error(message);
        },
      },
    } as never);
  expect(failingWith("Unknown operation 1.0/getSnapshotTs")()).toBeNull();
  expect(failingWith("Too many reads")).toThrow("Too many reads");
});
