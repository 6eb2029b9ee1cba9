import { CircleCheck } from "lucide-react";
import type { Metadata } from "next";
import type { ReactNode } from "react";

export const metadata: Metadata = { title: { absolute: "Thank you" }, robots: { index: false } };

/** Where a Checkout link ends if the seller has no return link. Anyone can open it, so it reads and confirms nothing. */
export default function ThankYouPage(): ReactNode {
  return (
    <main id="main" className="mx-auto flex max-w-md flex-col items-center gap-3 px-5 py-[25vh] text-center">
      <CircleCheck aria-hidden className="size-10 text-good" />
      <h1 className="text-2xl font-semibold tracking-tight">Thank you</h1>
      <p className="text-muted">
        Your plan starts as soon as the payment is confirmed. You can close this page.
      </p>
    </main>
  );
}
