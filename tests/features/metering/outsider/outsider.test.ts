import type { ReactNode } from "react";
import { expect, test, vi } from "vitest";
import { sizeForRun } from "../../../helpers/size.ts";
import { History } from "./play.ts";
import { openKindeWorld, openStripeWorld } from "./worlds.ts";

vi.mock("next/navigation", () => ({
  usePathname: () => "/ops",
  useSearchParams: () => new URLSearchParams(),
}));
// The page's clock and a dialog's portal work only in a browser.
vi.mock("../../../../app/ops/use-server-now.ts", () => ({ useServerNow: (nowMs?: number) => nowMs ?? null }));
vi.mock("../../../../app/components/forms/dialog.tsx", () => ({
  Dialog: ({ children }: { children: ReactNode }) => children,
  DialogActions: () => null,
}));

const SEED = Number(process.env["HOLDFAST_TEST_SEED"] ?? 1);
const COUNT = Number(process.env["HOLDFAST_TEST_HISTORIES"] ?? sizeForRun(3, 300));
const WORLDS = { Kinde: openKindeWorld, Stripe: openStripeWorld };
const FRESH_CASES = (["Kinde", "Stripe"] as const).flatMap((provider) =>
  Array.from({ length: COUNT }, (_, index) => [provider, SEED + index] as const),
);
/** With seed 282, a failed repair changes a meter that an earlier run left in the same state. */
const CASES = [...FRESH_CASES, ["Kinde", 282] as const];

test.for(CASES)(
  "%s, seed %i: a problem is shown until it is solved, amounts are true, and the screens end green",
  { tags: ["slow"], timeout: 120_000 },
  async ([provider, seed]) => {
    const history = new History(await WORLDS[provider](), seed);
    const failure = await history.play().then(
      () => null,
      (error: unknown) => `${String(error)} after: ${history.log.join(", ")}`,
    );
    expect(failure).toBeNull();
  },
);
