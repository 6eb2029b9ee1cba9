import type { Metadata } from "next";
import type { ReactNode } from "react";
import { CallsScreen } from "./calls-screen.tsx";

export const metadata: Metadata = { title: "Calls" };

export default function CallsPage(): ReactNode {
  return <CallsScreen />;
}
