import type { Metadata } from "next";
import { countryHeaderOf } from "../../../../lib/server/redirect/country-header.ts";
import { LinkScreen } from "./link-screen.tsx";

export const metadata: Metadata = { title: "Short link" };

export default async function LinkPage({ params }: { params: Promise<{ linkId: string }> }) {
  const { linkId } = await params;
  return <LinkScreen linkId={linkId} hasCountries={countryHeaderOf(process.env) !== undefined} />;
}
