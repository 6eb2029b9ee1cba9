import type { Metadata } from "next";
import type { ReactNode } from "react";

import { ScreenHeader } from "../../components/ui/panel.tsx";
import { readSession } from "../../session.ts";
import { AdminRequired } from "../admin-required.tsx";
import { EndpointsPanel } from "./endpoints-panel.tsx";

export const metadata: Metadata = { title: "Webhooks" };

export default async function WebhooksPage(): Promise<ReactNode> {
  if ((await readSession())?.isReadOnly) return <AdminRequired title="Webhooks" />;
  return (
    <>
      <ScreenHeader title="Webhooks" docs="webhooks">
        Signed notifications to your backend.
      </ScreenHeader>
      <EndpointsPanel />
    </>
  );
}
