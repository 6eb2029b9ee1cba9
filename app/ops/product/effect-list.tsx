import type { ReactNode } from "react";
import type { Effect } from "../../../lib/rules/dashboard/edit-answer.ts";
import { withLocalTimes } from "../../components/ui/format.ts";

const LOOKS: Partial<Record<Effect["code"], string>> = {
  changes: "font-medium first-letter:uppercase",
  takes_away: "text-warn",
  note: "text-muted",
};

/** Says who gets a save, and when. It leaves out the advice, which names commands and request fields. */
export function EffectList({ effects }: { effects: readonly Effect[] }): ReactNode {
  return effects
    .filter(({ code }) => code !== "advice")
    .map(({ code, message }) => (
      <p key={message} className={`text-sm wrap-anywhere ${LOOKS[code] ?? ""}`}>
        {withLocalTimes(message).replaceAll(" -> ", " → ")}
      </p>
    ));
}
