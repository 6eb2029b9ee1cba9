import type { Metadata } from "next";
import type { ReactNode } from "react";
import { linkClass } from "../../components/button.tsx";
import { ScreenHead } from "../../components/panel.tsx";
import { EndpointsPanel } from "./endpoints-panel.tsx";

export const metadata: Metadata = { title: "Webhooks" };

export default function WebhooksPage(): ReactNode {
  return (
    <>
      <ScreenHead title="Webhooks">
        Signed notifications to your backend.{" "}
        <a className={linkClass} href="/docs/webhooks">
          Read the guide
        </a>
      </ScreenHead>
      <EndpointsPanel />
    </>
  );
}
