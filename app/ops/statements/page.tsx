import type { Metadata } from "next";
import type { ReactNode } from "react";
import { StatementsScreen } from "./statements-screen.tsx";

export const metadata: Metadata = { title: "Statements" };

export default function StatementsPage(): ReactNode {
  return <StatementsScreen />;
}
