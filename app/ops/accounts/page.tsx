import type { Metadata } from "next";
import { AccountsScreen } from "./accounts-screen.tsx";

export const metadata: Metadata = { title: "Customers" };

export default function AccountsPage() {
  return <AccountsScreen />;
}
