import { createElement } from "react";
import { renderToStaticMarkup } from "react-dom/server";
import { expect, onTestFinished, test, vi } from "vitest";
import { goToCheckout, useReturnFromStripe } from "../../app/billing/usage/use-portal.ts";

const Thanks = (): string => String(useReturnFromStripe());

test.each([
  ["?checkout=done", true, true],
  ["?checkout=done", false, false],
  ["?checkout=canceled", true, false],
])("a visit of %s by someone who went to Checkout (%s) is thanked: %s", (search, wentThere, isThanked) => {
  const stored = new Map<string, string>();
  vi.stubGlobal("window", {
    location: { search, assign: () => {} },
    sessionStorage: { getItem: (key: string) => stored.get(key) ?? null, setItem: stored.set.bind(stored) },
  });
  onTestFinished(() => void vi.unstubAllGlobals());
  if (wentThere) goToCheckout("https://checkout.stripe.test/");
  expect(renderToStaticMarkup(createElement(Thanks))).toBe(String(isThanked));
});
