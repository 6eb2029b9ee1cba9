import { expect, test, vi } from "vitest";
import { syncAgreements } from "../../../../convex/model/providers/syncAgreements.ts";

test("an error while storing agreements is logged and does not stop the caller", async () => {
  const log = vi.spyOn(console, "error").mockReturnValue();
  const ctx = {
    runQuery: async () => ({ isLab: true }),
    runMutation: () => Promise.reject(new Error("too many reads")),
  };
  expect(await syncAgreements(ctx as never, "account_1" as never)).toBe(false);
  expect(log).toHaveBeenCalledExactlyOnceWith(expect.stringMatching(/account_1.*too many reads/));
});
