import type { Metadata } from "next";
import type { ReactNode } from "react";

import { ButtonLink } from "../../components/ui/button.tsx";
import { ScreenHeader } from "../../components/ui/panel.tsx";
import { AdminOnly } from "../../components/forms/read-only.tsx";
import { FeaturesPanel } from "./features-panel.tsx";
import { KindsPanel } from "./kinds-panel.tsx";
import { AddOnsPanel, PlansPanel } from "./plans-panel.tsx";
import { SellPlanPanel } from "./sell-plan-panel.tsx";

export const metadata: Metadata = { title: "Plans" };

export default async function ProductPage({
  searchParams,
}: {
  searchParams: Promise<{ created?: string | string[] }>;
}): Promise<ReactNode> {
  const { created } = await searchParams;
  return (
    <>
      <ScreenHeader
        title="Plans"
        docs="usage-and-customers"
        action={
          <AdminOnly>
            <ButtonLink href="/ops/stripe#packs">Packs</ButtonLink>
          </AdminOnly>
        }
      >
        What your customers can use, and what it costs.
      </ScreenHeader>
      {created !== undefined && (
        <AdminOnly>
          <SellPlanPanel planKey={created.toString()} />
        </AdminOnly>
      )}
      <PlansPanel />
      <AddOnsPanel />
      <KindsPanel />
      <FeaturesPanel />
    </>
  );
}
