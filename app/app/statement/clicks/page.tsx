import type { Metadata } from "next";
import type { ReactNode } from "react";
import { ClicksScreen } from "./clicks-screen.tsx";

export const metadata: Metadata = { title: "Billed clicks" };

export default function BilledClicksPage(): ReactNode {
  return <ClicksScreen />;
}
