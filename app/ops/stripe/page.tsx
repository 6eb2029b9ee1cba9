import type { Metadata } from "next";
import type { ReactNode } from "react";
import { readSession } from "../../session.ts";
import { AdminRequired } from "../admin-required.tsx";
import { StripeScreen } from "./stripe-screen.tsx";

export const metadata: Metadata = { title: "Stripe" };

export default async function StripePage(): Promise<ReactNode> {
  if ((await readSession())?.isReadOnly) return <AdminRequired title="Stripe" />;
  return <StripeScreen />;
}
