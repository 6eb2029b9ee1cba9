"use client";

import { type ReactNode, useEffect } from "react";
import { type ApiWarning, markOnScreen, withoutRequestAdvice } from "../components/warnings.ts";

/** Lists warnings in a dialog. A request that is sent from that dialog does not repeat them as toasts. */
export function WarningList(props: {
  warnings: readonly ApiWarning[];
  reword?: (text: string) => string;
}): ReactNode {
  const { warnings, reword = String } = props;
  useEffect(() => markOnScreen(warnings), [warnings]);
  return warnings.map(({ message }) => (
    <p key={message} className="text-sm wrap-anywhere text-warn">
      {reword(withoutRequestAdvice(message))}
    </p>
  ));
}
