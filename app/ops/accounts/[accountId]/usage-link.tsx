"use client";

import { type ReactNode, useState } from "react";
import { Button, buttonClass } from "../../../components/button.tsx";
import { CopyButton } from "../../../components/copy-button.tsx";
import { Dialog, DialogActions } from "../../../components/dialog.tsx";
import { formatInstant } from "../../../components/format.ts";
import { toast } from "../../../components/toast.tsx";
import { useKept } from "../../../components/use-kept.ts";

interface Link {
  readonly url: string;
  readonly expiresAtMs: number;
}

async function createLink(accountId: string): Promise<Link> {
  const response = await fetch(`/ops/accounts/${accountId}/usage-link`, {
    method: "POST",
    redirect: "error",
  });
  if (response.ok) return (await response.json()) as Link;
  const isProblem = response.headers.get("content-type")?.includes("json") === true;
  throw new Error(
    isProblem ? ((await response.json()) as { detail: string }).detail : "Reload the page and try again.",
  );
}

/** Some browsers refuse the clipboard after a request, and others have none over http. The dialog then has the link. */
async function copy(text: string): Promise<boolean> {
  try {
    await navigator.clipboard.writeText(text);
    return true;
  } catch {
    return false;
  }
}

/** Creates a link to the customer's hosted page. */
export function UsageLink({ accountId }: { accountId: string }): ReactNode {
  const [link, setLink] = useState<Link & { isCopied: boolean }>();
  const [isBusy, setIsBusy] = useState(false);
  const shown = useKept(link);

  async function onCopy(): Promise<void> {
    setIsBusy(true);
    try {
      const created = await createLink(accountId);
      setLink({ ...created, isCopied: await copy(created.url) });
    } catch (error) {
      toast.failed("Could not create the link", (error as Error).message);
    } finally {
      setIsBusy(false);
    }
  }

  return (
    <>
      <Button isBusy={isBusy} onClick={() => void onCopy()}>
        Copy usage link
      </Button>
      {shown !== undefined && (
        <Dialog
          isOpen={link !== undefined}
          onClose={() => setLink(undefined)}
          title={shown.isCopied ? "Usage link copied" : "Usage link"}
          description={`Anyone who has this link can see the customer's usage and statements until ${formatInstant(shown.expiresAtMs)}.`}
        >
          <code className="rounded-md bg-sunken p-3 font-mono text-xs break-all select-all">{shown.url}</code>
          <DialogActions>
            <CopyButton text={shown.url} label="Copy link" />
            <a href={shown.url} target="_blank" rel="noreferrer" className={buttonClass("secondary", "sm")}>
              Open page
            </a>
            <Button look="primary" size="sm" onClick={() => setLink(undefined)}>
              Done
            </Button>
          </DialogActions>
        </Dialog>
      )}
    </>
  );
}
