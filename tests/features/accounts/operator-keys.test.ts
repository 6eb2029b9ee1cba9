import { expect, test } from "vitest";
import { openProduct } from "../../helpers/product.ts";

test("a named key acts under its name until it is revoked, and the installation's key keeps working", async () => {
  const { operator, client } = await openProduct();
  const { operatorKey, secret } = await operator("POST /operator-keys", { name: " Zoë ", role: "admin" });
  const named = client(secret);
  expect(await named("PUT /features/video", { name: "Video" })).toMatchObject({ status: 200 });
  expect(await named("POST /ops/report")).toMatchObject({ status: 200 });
  expect(await named("GET /usage")).toMatchObject({ status: 401 });
  expect(await named("PUT /customers/acme", {})).toMatchObject({ status: 403 });

  const revoked = await operator(`DELETE /operator-keys/${operatorKey.id}`);
  expect(await operator(`DELETE /operator-keys/${operatorKey.id}`)).toEqual(revoked);
  expect(await named("GET /features")).toMatchObject({ status: 403 });
  expect((await operator("GET /operator-keys")).operatorKeys).toEqual([
    { ...operatorKey, name: "Zoë", createdBy: "operator key", revokedAtMs: expect.any(Number) },
  ]);
  expect((await operator("GET /ops/audit-log?limit=4")).entries).toMatchObject([
    { action: "operator_key_revoked", actor: "operator key", details: { name: "Zoë" } },
    { action: "totals_reported", actor: "operator key Zoë" },
    { action: "feature_saved", actor: "operator key Zoë" },
    { action: "operator_key_created", actor: "operator key", details: { name: "Zoë", role: "admin" } },
  ]);
  expect(await operator("POST /operator-keys", { name: "Zoë", role: "admin" })).toMatchObject({
    status: 201,
  });
});

test("a key needs a role and a printable name that no active key has", async () => {
  const { operator } = await openProduct();
  await operator("POST /operator-keys", { name: "ci", role: "read_only" });
  for (const body of [
    { name: "new" },
    { name: "new", role: "owner" },
    ...["CI", " ", "a\nb", "a\u202Eb", "x".repeat(65)].map((name) => ({ name, role: "admin" })),
  ])
    expect(await operator("POST /operator-keys", body)).toMatchObject({ status: 400 });
  expect((await operator("GET /operator-keys")).operatorKeys).toHaveLength(1);
});

test("a read-only key cannot create an emulator user", async () => {
  const { operator, client } = await openProduct();
  const { secret } = await operator("POST /operator-keys", { name: "viewer", role: "read_only" });
  expect(await client(secret)("POST /ops/emulator/users")).toMatchObject({ status: 403 });
  expect(await operator("POST /ops/emulator/users")).toMatchObject({ status: 200 });
});
