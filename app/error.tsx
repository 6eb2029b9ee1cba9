"use client";

import type { ReactNode } from "react";
import { ScreenError } from "./components/screen-error.tsx";

/** Replaces a layout that failed. The errors of its pages have their own boundaries, which keep the menu. */
export default function Failed({
  error,
  reset,
}: {
  error: Error & { digest?: string };
  reset: () => void;
}): ReactNode {
  return (
    <main id="main" className="mx-auto max-w-xl p-6">
      <ScreenError digest={error.digest} retry={reset} />
    </main>
  );
}
