import type { Metadata } from "next";
import { notFound } from "next/navigation";
import type { ReactNode } from "react";
import { readSession } from "../../session.ts";
import { OperatorKeysScreen } from "./operator-keys-screen.tsx";

export const metadata: Metadata = { title: "Operator keys" };

export default async function OperatorKeysPage(): Promise<ReactNode> {
  if ((await readSession())?.isReadOnly) notFound();
  return <OperatorKeysScreen />;
}
