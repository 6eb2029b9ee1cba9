"use client";

import { type ReactNode, useState } from "react";
import { ConfirmDialog } from "../../components/forms/dialog.tsx";
import { toast } from "../../components/ui/toast.tsx";
import { useLastDefined } from "../../components/ui/use-last-defined.ts";

interface Named {
  readonly key: string;
  readonly name: string;
}

/** Confirms the deletion of a row of the price list. The server's refusal appears in the dialog. */
export function useDeletion(
  what: string,
  remove: (args: { key: string }) => Promise<unknown>,
  effect: string,
): { ask: (row: Named) => void; dialog: ReactNode } {
  const [deleting, setDeleting] = useState<Named>();
  const { key = "", name } = useLastDefined(deleting) ?? {};
  const dialog = (
    <ConfirmDialog
      title={`Delete ${name}?`}
      confirm={`Delete ${what.toLowerCase()}`}
      isOpen={deleting !== undefined}
      onClose={() => setDeleting(undefined)}
      action={() => remove({ key }).then(() => toast.done(`${what} deleted`))}
    >
      {effect}
    </ConfirmDialog>
  );
  return { ask: setDeleting, dialog };
}
