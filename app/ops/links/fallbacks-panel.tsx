"use client";

import { useMutation, useQuery } from "convex/react";
import { type ReactNode, useState } from "react";
import { api } from "../../../convex/_generated/api";
import { Button } from "../../components/button.tsx";
import { ConfirmDialog } from "../../components/dialog.tsx";
import { Panel } from "../../components/panel.tsx";
import { useLastDefined } from "../../components/use-last-defined.ts";
import { AdminOnly } from "../read-only.tsx";

const effectOf = (isOn: boolean): string =>
  isOn
    ? "A link beyond its cap or expiry can redirect to a URL that its owner chooses. Those redirects are free."
    : "A link beyond its cap or expiry shows a 410 Gone page. Saved fallback URLs are kept, but not used.";

export function FallbacksPanel(): ReactNode {
  const isOn = useQuery(api.settings.get, {})?.allowLinkFallbacks;
  const save = useMutation(api.settings.save);
  const [wanted, setWanted] = useState<boolean>();
  const turnsOn = useLastDefined(wanted) ?? false;
  if (isOn === undefined) return null;
  return (
    <Panel
      id="fallbacks"
      title={`Fallback URLs are ${isOn ? "on" : "off"}`}
      docs="links#turn-fallbacks-off"
      aside={
        <AdminOnly>
          <Button onClick={() => setWanted(!isOn)}>{isOn ? "Turn off" : "Turn on"}</Button>
        </AdminOnly>
      }
    >
      <p className="text-sm text-muted">{effectOf(isOn)}</p>
      <ConfirmDialog
        isOpen={wanted !== undefined}
        onClose={() => setWanted(undefined)}
        title={`Turn fallback URLs ${turnsOn ? "on" : "off"}?`}
        confirm="Apply to all links"
        look="primary"
        action={async () => void (await save({ allowLinkFallbacks: turnsOn }))}
      >
        <p>{effectOf(turnsOn)}</p>
      </ConfirmDialog>
    </Panel>
  );
}
