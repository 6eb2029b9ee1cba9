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

test("the audit log has the old values of what was changed or deleted", async () => {
  const { operator, service } = await openProduct();
  const model = { protocol: "openai", baseUrl: "http://127.0.0.1:9/v1", maxOutputTokens: 5 };
  const hook = { url: "https://a.example/token", events: ["plan.changed"] };
  const { endpoint } = await operator("POST /webhook-endpoints", hook);
  const steps: [line: string, body: object | undefined, old: object][] = [
    ["PUT /features/images", { name: "Pictures" }, { nameBefore: "Images" }],
    ["PUT /models/m", model, {}],
    ["PUT /models/m", { ...model, maxOutputTokens: 6 }, { maxOutputTokensBefore: 5 }],
    ["DELETE /models/m", undefined, expect.objectContaining({ maxOutputTokensBefore: 6 })],
    ["PUT /plans/pro", { name: "Pro", limits: { tokens: 1 } }, {}],
    ["PUT /plans/pro", { name: "Pro", limits: { tokens: 2 } }, { limitsBefore: '{"tokens":1}' }],
    ["DELETE /plans/pro", undefined, { nameBefore: "Pro", limitsBefore: '{"tokens":2}' }],
    ["PUT /customers/acme", { limits: { tokens: 1 } }, {}],
    ["PUT /customers/acme", { name: "Acme", limits: { tokens: 2 } }, { limitsBefore: '{"tokens":1}' }],
    [
      `PATCH /webhook-endpoints/${endpoint.id}`,
      { url: "https://b.example/token" },
      { hostBefore: "a.example" },
    ],
    [
      `DELETE /webhook-endpoints/${endpoint.id}`,
      undefined,
      expect.objectContaining({ hostBefore: "b.example" }),
    ],
  ];
  for (const [line, body, old] of steps) {
    await (line.includes("/customers") ? service : operator)(line, body);
    const [{ details }] = (await operator("GET /ops/audit-log?limit=1")).entries;
    const found = Object.entries(details).filter(([name]) => name.endsWith("Before"));
    expect([line, Object.fromEntries(found)]).toEqual([line, old]);
  }
});
