"use client";

import type { ReactNode } from "react";

/** Replaces a page that failed, as when Holdfast cannot be reached. Next.js logs the cause on the server. */
export default function ErrorPage(): ReactNode {
  return (
    <p role="alert">
      Chat is unavailable right now. <a href="/">Try again</a>
    </p>
  );
}
