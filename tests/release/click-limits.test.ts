import { expect, test } from "vitest";
import { recordClicks, visitorOf } from "../features/links/clicking.ts";
import { upgrade } from "./upgrade.ts";

test("f5b9140a: no customer gets a click limit, also after its plan is edited", async () => {
  const product = await upgrade("f5b9140a");
  const { operator, recorded, backend, as } = product;
  await operator("PUT /ops/settings", { enforceKindeClickLimits: true });
  for (const { key, limits } of (await operator("GET /plans")).plans)
    expect(await operator(`PATCH /plans/${key}`, { name: "Edited", limits })).toMatchObject({ status: 200 });
  for (const id of Object.keys(recorded.billing.customers))
    expect.soft(await as(id)("GET /usage?feature=clicks"), id).toMatchObject({ limitState: "unlimited" });
  const owner = product.client(recorded.apiKey);
  const link = (await owner("GET /links")).links.find(({ code }: { code: string }) => code === recorded.code);
  await recordClicks(backend, link.id, 20);
  expect(await visitorOf(product)(link.code)).toMatchObject({ status: 302 });
  expect(await owner(`GET /links/${link.id}`)).toMatchObject({
    link: { billedUnits: link.billedUnits + 21 },
  });
});
