"use client";

import { Button } from "../ui/button.tsx";
import { CopyButton } from "../ui/copy-button.tsx";
import { Dialog, DialogActions } from "../forms/dialog.tsx";
import { Notice } from "../ui/notice.tsx";
import { useLastDefined } from "../ui/use-last-defined.ts";

export interface CreatedKey {
  readonly name: string;
  readonly secret: string;
  readonly isRotated: boolean;
}

/** Shows a new key's secret, which cannot be shown again. */
export function SecretDialog({ made, onClose }: { made: CreatedKey | null; onClose: () => void }) {
  const shown = useLastDefined(made ?? undefined);
  return (
    <Dialog
      isShownOnce
      isOpen={made !== null}
      onClose={onClose}
      title={shown?.isRotated === true ? `New secret for ${shown.name}` : `Key ${shown?.name ?? ""}`}
    >
      <Notice tone="warn" title="Copy this secret now">
        It cannot be shown again.
      </Notice>
      {/* Uses `made`, not `shown`, so that closing the dialog removes the secret from the page. */}
      <code className="rounded-md bg-sunken p-3 font-mono text-sm break-all select-all">{made?.secret}</code>
      <DialogActions>
        <CopyButton text={made?.secret ?? ""} label="Copy key" />
        <Button look="primary" size="sm" onClick={onClose}>
          Done
        </Button>
      </DialogActions>
    </Dialog>
  );
}
