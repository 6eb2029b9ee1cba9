import type { Metadata } from "next";
import type { ReactNode } from "react";
import { PortalScreen } from "./portal-screen.tsx";

export const metadata: Metadata = { title: { absolute: "Usage" }, robots: { index: false } };

export default function PortalPage(): ReactNode {
  return (
    <main id="main" className="mx-auto flex max-w-4xl flex-col gap-6 px-4 py-6 sm:px-8 sm:py-10">
      <PortalScreen />
    </main>
  );
}
