"use client";

import { createContext, type ReactNode, useContext } from "react";
import { FEATURE_CLICKS } from "../../lib/rules/billing/features.ts";

const IsStandalone = createContext(false);

export function Standalone({ children }: { children: ReactNode }): ReactNode {
  return <IsStandalone value>{children}</IsStandalone>;
}

/** Whether to offer a feature or a webhook event. Clicks and reminders belong to the customer app, which standalone mode lacks. */
export function useIsOffered(): (key: string) => boolean {
  const isStandalone = useContext(IsStandalone);
  return (key) => !isStandalone || (key !== FEATURE_CLICKS && key !== "reminder.due");
}
