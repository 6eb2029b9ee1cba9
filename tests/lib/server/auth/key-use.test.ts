import { expect, test, vi } from "vitest";
import { hashApiKey } from "../../../../lib/server/auth/api-keys.ts";
import { recordKeyReads } from "../../../../lib/server/auth/key-use.ts";
import { convexApi } from "../../../../lib/server/backend/convex-functions.ts";
import { BackendError } from "../../../../lib/server/backend/convex.ts";
import { MINUTE_MS } from "../../../../lib/shared/durations.ts";
import { openProduct } from "../../../helpers/product.ts";

async function openReader() {
  const { backend, convex, operator, customer } = await openProduct();
  const { accountId } = await customer("acme", {});
  const { secret } = await operator(`POST /accounts/${accountId}/keys`);
  const [mutation, log] = [
    vi.fn<typeof convex.mutation>((...args) => convex.mutation(...args)),
    vi.fn<() => void>(),
  ];
  const gateway = recordKeyReads(
    { ...convex, mutation: mutation as typeof convex.mutation },
    { nowMs: () => backend.nowMs(), log },
  );
  return {
    backend,
    mutation,
    log,
    read: (key: string = secret) =>
      gateway.query(convexApi.gate.usage, {}, { kind: "key", keyHash: hashApiKey(key) }),
    async lastUsedAtMs(this: void): Promise<number | null> {
      await Promise.all(mutation.mock.results.map(({ value }) => value));
      return (await operator(`GET /accounts/${accountId}/keys`)).apiKeys[0].lastUsedAtMs;
    },
  };
}

test("a key that only reads gets a last use, with one write a minute", async () => {
  const { backend, mutation, read, lastUsedAtMs } = await openReader();
  expect(await lastUsedAtMs()).toBeNull();
  for (const writes of [1, 2]) {
    await Promise.all([read(), read(), read()]);
    expect(await lastUsedAtMs()).toBeCloseTo(backend.nowMs(), -3);
    expect(mutation).toHaveBeenCalledTimes(writes);
    await backend.advanceMs(MINUTE_MS + 1_000);
  }
});

test("an invalid key causes no write", async () => {
  const { mutation, read } = await openReader();
  await expect(read("hf_live_unknown")).rejects.toMatchObject({ refusedCode: "unauthorized" });
  expect(mutation).not.toHaveBeenCalled();
});

test("a read succeeds if its key's use cannot be recorded", async () => {
  const { mutation, log, read } = await openReader();
  mutation.mockRejectedValue(new BackendError("failed", "The disk is full"));
  expect(await read()).toMatchObject({ usedUnits: 0 });
  expect(log).toHaveBeenCalledWith({ event: "key_use_not_recorded", fault: "failed" });
});
