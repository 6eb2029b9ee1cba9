import type { Metadata } from "next";
import { notFound } from "next/navigation";
import type { ReactNode } from "react";
import { demoUrl } from "../../../lib/server/demo.ts";
import { TourScreen } from "./tour-screen.tsx";

export const metadata: Metadata = { title: "Tour" };

export default async function DemoPage(props: {
  searchParams: Promise<{ customer?: string | string[] }>;
}): Promise<ReactNode> {
  const [customer] = [(await props.searchParams).customer].flat();
  if (demoUrl(process.env) === null) notFound();
  return <TourScreen key={customer} customer={customer || "visitor"} />;
}
