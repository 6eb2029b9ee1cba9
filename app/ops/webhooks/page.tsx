import type { Metadata } from "next";
import type { ReactNode } from "react";

import { ScreenHead } from "../../components/panel.tsx";
import { EndpointsPanel } from "./endpoints-panel.tsx";

export const metadata: Metadata = { title: "Webhooks" };

export default function WebhooksPage(): ReactNode {
  return (
    <>
      <ScreenHead title="Webhooks" docs="webhooks">
        Signed notifications to your backend.
      </ScreenHead>
      <EndpointsPanel />
    </>
  );
}
