import type { Metadata } from "next";
import type { ReactNode } from "react";
import { ImportScreen } from "./import-screen.tsx";

export const metadata: Metadata = { title: "Import short links" };

export default function ImportPage(): ReactNode {
  return <ImportScreen />;
}
