import type { Metadata } from "next";
import type { ReactNode } from "react";

import { ScreenHead } from "../../components/panel.tsx";
import { FeaturesPanel } from "./features-panel.tsx";
import { PlansPanel } from "./plans-panel.tsx";
import { ServiceKeysPanel } from "./service-keys-panel.tsx";

export const metadata: Metadata = { title: "Plans" };

export default function ProductPage(): ReactNode {
  return (
    <>
      <ScreenHead title="Plans" docs="usage-and-customers">
        Plans, features and service keys for your backend.
      </ScreenHead>
      <PlansPanel />
      <FeaturesPanel />
      <ServiceKeysPanel />
    </>
  );
}
