import type { Metadata } from "next";
import { notFound } from "next/navigation";
import type { ReactNode } from "react";
import { dayStartMs } from "../../../lib/rules/dashboard/totals.ts";
import { catalogModels, type CatalogProvider } from "../../../lib/server/gateway/catalog-models.ts";
import { gatewaySettingsOf } from "../../../lib/server/gateway/settings.ts";
import { processDeps } from "../../../lib/server/process-deps.ts";
import { siteOrigin } from "../../components/session/origin.ts";
import { readSession } from "../../session.ts";
import { ModelsScreen } from "./models-screen.tsx";

let cached: { dayMs: number; catalog: Promise<CatalogProvider[]> } | undefined;

/**
 * Returns the model catalog, cached per day. Pricing every model takes about a second, and prices change at most once a
 * day.
 */
function todaysCatalog(): Promise<CatalogProvider[]> {
  const dayMs = dayStartMs(processDeps().nowMs());
  if (cached?.dayMs !== dayMs) cached = { dayMs, catalog: catalogModels(dayMs) };
  return cached.catalog;
}

export const metadata: Metadata = { title: "Models" };

export default async function ModelsPage(): Promise<ReactNode> {
  const session = await readSession();
  if (session?.isOperator !== true) notFound();
  const { upstreamKeys } = gatewaySettingsOf(process.env);
  return (
    <ModelsScreen
      origin={await siteOrigin()}
      isReadOnly={session.isReadOnly}
      // Send the browser only the origins that have a key, never the keys.
      keyedOrigins={[...upstreamKeys.keys()]}
      catalog={session.isReadOnly ? [] : await todaysCatalog()}
    />
  );
}
