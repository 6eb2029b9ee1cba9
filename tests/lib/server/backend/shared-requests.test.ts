import { expect, onTestFinished, test, vi } from "vitest";
import { CallChannel } from "../../../../lib/server/backend/call-channel.ts";
import { convexApi } from "../../../../lib/server/backend/convex-functions.ts";
import { createConvexGateway } from "../../../../lib/server/backend/convex.ts";
import { createCustomer, openSecurityTestBackend } from "../../../security/world.ts";
import { waitUntilTrue } from "../../../helpers/sync-backend.ts";

test("mutations that share a connection keep their own caller, transaction and result", async () => {
  const world = await openSecurityTestBackend();
  onTestFinished(() => world.close());
  const [first, second] = [await createCustomer(world), await createCustomer(world)];
  const gateway = createConvexGateway({ url: world.url, serverSecret: second.keys.serverSecret });
  const callers = [
    { kind: "session", accessToken: first.token, sessionId: first.sessionId },
    { kind: "key", keyHash: second.keys.keyHash },
    { kind: "key", keyHash: "unknown" },
    { kind: "session", accessToken: second.token, sessionId: second.sessionId },
  ] as const;
  const admit = (index: number) =>
    gateway.mutation(convexApi.gate.admit, { key: `line\n${index}`, units: 1 }, callers[index % 4]);
  const send = vi.spyOn(CallChannel.prototype, "send");
  onTestFinished(() => send.mockRestore());
  // Wait until calls use the call channel, which the engine announces in its first response.
  await waitUntilTrue(async () => (await admit(1), send.mock.results.at(-1)?.value !== null));

  const results = await Promise.allSettled(Array.from({ length: 80 }, (_, index) => admit(index)));
  expect(results).toMatchObject(
    results.map((_, index) =>
      index % 4 === 2
        ? { reason: { refusedCode: "unauthorized" } }
        : { value: { job: { key: `line\n${index}` } } },
    ),
  );
  expect(await world.backend.readAll("budgets")).toMatchObject([
    { heldUnits: 50 + 20 },
    { heldUnits: 50 + 40 },
  ]);
});
