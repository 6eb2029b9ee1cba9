import type { Metadata } from "next";
import type { ReactNode } from "react";
import { siteOrigin } from "../../components/session/origin.ts";
import { ScreenHeader } from "../../components/ui/panel.tsx";
import { Checklist } from "./checklist.tsx";

export const metadata: Metadata = { title: "Get started" };

export default async function GetStartedPage(): Promise<ReactNode> {
  return (
    <>
      <ScreenHeader title="Get started" docs="quickstart">
        Five steps from a plan to your first gated model call. Each is checked off as soon as it is done.
      </ScreenHeader>
      <Checklist origin={await siteOrigin()} />
    </>
  );
}
