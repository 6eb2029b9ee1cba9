import type { Metadata } from "next";
import type { ReactNode } from "react";
import { readSession } from "../../session.ts";
import { AdminRequired } from "../admin-required.tsx";
import { OperatorKeysScreen } from "./operator-keys-screen.tsx";

export const metadata: Metadata = { title: "Operator keys" };

export default async function OperatorKeysPage(): Promise<ReactNode> {
  if ((await readSession())?.isReadOnly) return <AdminRequired title="Operator keys" />;
  return <OperatorKeysScreen />;
}
