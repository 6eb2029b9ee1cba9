import type { Metadata } from "next";
import type { ReactNode } from "react";
import { linkClass } from "../../components/button.tsx";
import { ScreenHead } from "../../components/panel.tsx";
import { FeaturesPanel } from "./features-panel.tsx";
import { PlansPanel } from "./plans-panel.tsx";
import { ServiceKeysPanel } from "./service-keys-panel.tsx";

export const metadata: Metadata = { title: "Product" };

export default function ProductPage(): ReactNode {
  return (
    <>
      <ScreenHead title="Product">
        What you meter, what each plan includes, and the keys for your backend.{" "}
        <a className={linkClass} href="/docs/usage-and-customers">
          Read the guide
        </a>
      </ScreenHead>
      <FeaturesPanel />
      <PlansPanel />
      <ServiceKeysPanel />
    </>
  );
}
