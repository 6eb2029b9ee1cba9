"use client";

import { type ReactNode, useEffect } from "react";
import { type ApiWarning, markOnScreen, withoutRequestAdvice } from "../components/warnings.ts";
import { usePlanName } from "./accounts/customer-cells.tsx";

/** Lists warnings in a dialog. A request that is sent from that dialog does not repeat them as toasts. */
export function WarningList({ warnings }: { warnings: readonly ApiWarning[] }): ReactNode {
  const planName = usePlanName();
  useEffect(() => markOnScreen(warnings), [warnings]);
  return warnings.map(({ message }) => (
    <p key={message} className="text-sm wrap-anywhere text-warn">
      {withoutRequestAdvice(message).replaceAll(/the add-on "([^"]+)"/g, (_match, key: string) =>
        planName(key),
      )}
    </p>
  ));
}
