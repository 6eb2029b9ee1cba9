import { expect, test } from "vitest";
import { MINUTE_MS } from "../../../lib/shared/durations.ts";
import { openProduct } from "../../helpers/product.ts";

test("the changes since a backup can be listed over the API", async () => {
  const { operator, service, customer, backend } = await openProduct();
  const kept = await customer("kept", {});
  const gone = await customer("gone", {});
  const { apiKey } = await operator(`POST /accounts/${kept.accountId}/keys`);
  await backend.advanceMs(MINUTE_MS);
  const atMs = backend.nowMs();
  await operator(`DELETE /accounts/${kept.accountId}/keys/${apiKey.id}`);
  await service("DELETE /customers/gone");

  expect((await operator("GET /accounts")).accounts).toMatchObject([
    { id: gone.accountId, externalId: null, deletedAtMs: atMs },
    { id: kept.accountId, externalId: "kept", deletedAtMs: null },
  ]);
  const log = `GET /ops/audit-log?since=${new Date(atMs).toISOString()}`;
  const deleted = { action: "account_deleted", accountId: gone.accountId, externalId: null, atMs };
  const revoked = { action: "api_key_revoked", actor: "operator key", externalId: "kept", atMs };
  expect(await operator(log)).toMatchObject({ entries: [deleted, revoked], cursor: null });
  expect((await operator(`${log}&accountId=${kept.accountId}`)).entries).toMatchObject([revoked]);
  const { entries, cursor } = await operator(`${log}&limit=1`);
  expect(entries).toMatchObject([deleted]);
  expect((await operator(`${log}&cursor=${encodeURIComponent(cursor)}`)).entries).toMatchObject([revoked]);
  // A deletion erases the external id everywhere.
  expect(JSON.stringify(await operator("GET /ops/audit-log"))).not.toContain('"gone"');

  for (const [query, status] of [
    ["since=yesterday", 400],
    ["since=2026-10-10T12:00:00", 400],
    ["since=2026-10-10T14:00:00%2B02:00", 200],
    ["cursor=nonsense", 400],
    ["accountId=unknown", 404],
  ] as const)
    expect([query, (await operator(`GET /ops/audit-log?${query}`)).status]).toEqual([query, status]);
  expect(await service("GET /ops/audit-log")).toMatchObject({ status: 403 });
});
