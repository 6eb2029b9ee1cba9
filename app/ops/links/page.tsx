import type { Metadata } from "next";
import { LinkSearchScreen } from "./search-screen.tsx";

export const metadata: Metadata = { title: "Short links" };

export default function LinkSearchPage() {
  return <LinkSearchScreen />;
}
