import { createElement, type ReactNode } from "react";
import { renderToStaticMarkup } from "react-dom/server";
import { expect, test, vi } from "vitest";
import { RefundDialog } from "../../app/ops/accounts/[accountId]/refund.tsx";

const useQuery = vi.hoisted(() => vi.fn<() => object[]>());
vi.mock("convex/react", () => ({ useConvex: () => {}, useMutation: () => {}, useQuery }));
vi.mock("../../app/components/billing/use-features.ts", () => ({
  useFeatureUnit: () => String,
}));
// A dialog's portal renders only in a browser.
vi.mock("../../app/components/forms/dialog.tsx", () => ({
  Dialog: ({ children }: { children: ReactNode }) => children,
  DialogActions: () => null,
}));

test.each([
  ["lapse", 20, false, true],
  ["roll over", 20, true, false],
  ["return to the open cycle", 0, false, false],
])(
  "a refund of units that %s offers a grant only if they are lost",
  (_, closedUnits, rollsOver, isOffered) => {
    const target = { entryId: "entry", key: "mistake" };
    const event = {
      feature: "tokens",
      units: 30,
      atMs: 0,
      jobId: null,
      modelName: null,
    };
    useQuery.mockReturnValue([{ ...target, ...event, charge: { kind: "included" }, closedUnits, rollsOver }]);
    const props = {
      accountId: "acme",
      cycle: "2026-10",
      isSubscriber: false,
      isOpen: true,
      onClose: () => {},
    };
    const html = renderToStaticMarkup(createElement(RefundDialog, { ...props, target }));
    expect(html.includes('name="grantsClosedUnits"')).toBe(isOffered);
  },
);
