import { createElement, type ReactNode } from "react";
import { renderToStaticMarkup } from "react-dom/server";
import { expect, test, vi } from "vitest";
import { ResolveReviewDialog } from "../../app/ops/reviews/decide-dialog.tsx";
import { resolutionEffectOf, type ReviewView } from "../../app/ops/reviews/labels.ts";

vi.mock("../../app/ops/accounts/customer-cells.tsx", () => ({ usePlanName: () => String }));
vi.mock("convex/react", () => ({
  useAction: () => {},
  useConvex: () => {},
  useMutation: () => {},
  useQuery: () => {},
}));
vi.mock("next/navigation", () => ({ usePathname: () => "/ops/reviews" }));
// A dialog's portal renders only in a browser.
vi.mock("../../app/components/forms/dialog.tsx", () => ({
  Dialog: ({ children }: { children: ReactNode }) => children,
  DialogActions: () => null,
}));

const NO_EFFECT = resolutionEffectOf("broken_job");

test.each([
  ["broken_job", false],
  ["dead_event", true],
  ["earlier_total_lowered", true],
  ["archive_mismatch", true],
  ["scheduled_function_failed", true],
  ["stripe_paused", true],
  ["stripe_adjustment_failed", true],
])("the dialog of %s says whether resolving has an effect: %s", (kind, hasEffect) => {
  const empty = { late: null, read: null, difference: null, correction: null, url: null };
  const review = { kind, summary: "", ...empty } as ReviewView;
  const props = { review, userId: "ada", isOpen: true, onClose: () => {} };
  const html = renderToStaticMarkup(createElement(ResolveReviewDialog, props));
  expect(html).toContain(renderToStaticMarkup(resolutionEffectOf(kind)));
  expect(html.includes(NO_EFFECT)).toBe(!hasEffect);
});
