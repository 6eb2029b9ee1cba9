"use client";

import { useMutation, useQuery } from "convex/react";
import { Link2Off, Pencil, Power, Trash2 } from "lucide-react";
import { useRouter } from "next/navigation";
import { useState } from "react";
import { api } from "../../../../convex/_generated/api";
import type { LinkView } from "../../../../convex/model/links/links.ts";
import { failureMessage } from "../../../components/forms/refusal.ts";
import { BackLink } from "../../../components/ui/back-link.tsx";
import { lazyDialog } from "../../../components/forms/lazy-dialog.tsx";
import { Button, ButtonLink } from "../../../components/ui/button.tsx";
import { formatCount } from "../../../components/ui/format.ts";
import { ScreenHeader } from "../../../components/ui/panel.tsx";
import { EmptyState, Loading } from "../../../components/ui/states.tsx";
import { toast } from "../../../components/ui/toast.tsx";
import { useCycleChoice } from "../../statement/use-cycles.ts";
import { BlockedLinkNotice } from "../../../components/links/block-notice.tsx";
import { ClickSources } from "./click-sources.tsx";
import { ClickChart } from "./click-chart.tsx";
import { LinkSummary } from "./link-summary.tsx";
import { RecentClicks } from "./recent-clicks.tsx";
import { isAtClickLimit } from "../../../components/billing/click-limit.ts";
import { ClickLimitNotice, useClickUsage } from "../../../components/links/click-limit-notice.tsx";
import { AreLinksPaused } from "../../../components/links/link-badges.tsx";

/** The dialogs are loaded when the first one opens, which keeps them out of the screen's initial bundle. */
const LinkForm = lazyDialog(async () => (await import("../link-form.tsx")).LinkForm);
const ConfirmDialog = lazyDialog(
  async () => (await import("../../../components/forms/dialog.tsx")).ConfirmDialog,
);

/** One link, with its click chart, its latest clicks and how they were classified, its QR code and its actions. */
export function LinkScreen({ linkId, hasCountries }: { linkId: string; hasCountries: boolean }) {
  const choice = useCycleChoice();
  const clicks = useClickUsage();
  const link = useQuery(api.links.get, { linkId });
  if (link === undefined) return <Loading what="the short link" rows={6} />;
  if (link === null) {
    return (
      <EmptyState
        icon={Link2Off}
        title="Short link not found"
        action={<ButtonLink href="/app/links">All short links</ButtonLink>}
      >
        Check the URL. If the short link was deleted, its clicks are still on your statement.
      </EmptyState>
    );
  }
  return (
    <AreLinksPaused value={isAtClickLimit(clicks)}>
      <div className="flex flex-col gap-3">
        <BackLink href="/app/links">All short links</BackLink>
        <ScreenHeader
          title={link.title === "" ? `/${link.code}` : link.title}
          action={<LinkActions link={link} />}
        />
      </div>
      <BlockedLinkNotice block={link.block} />
      <ClickLimitNotice usage={clicks} />
      <LinkSummary link={link} />
      <ClickChart linkId={linkId} createdAtMs={link.createdAtMs} choice={choice} />
      <ClickSources linkId={linkId} hasCountries={hasCountries} />
      <RecentClicks linkId={linkId} choice={choice} />
    </AreLinksPaused>
  );
}

function LinkActions({ link }: { link: LinkView }) {
  const update = useMutation(api.links.update);
  const remove = useMutation(api.links.remove);
  const router = useRouter();
  const [hasDialogs, setHasDialogs] = useState(false);
  const show = (dialog: typeof open): void => {
    setHasDialogs(true);
    setOpen(dialog);
  };
  const [open, setOpen] = useState<"edit" | "disable" | "delete" | null>(null);
  const close = () => setOpen(null);
  const { id: linkId, code, isActive } = link;
  const isBlocked = link.block !== null;

  async function setEnabled(isOn: boolean) {
    const result = await update({ linkId, isActive: isOn });
    switch (result.kind) {
      case "updated":
        toast.done(isOn ? `/${code} enabled` : `/${code} disabled`);
        return;
      case "not_found":
        toast.failed("Action failed", `/${code} no longer exists.`);
        return;
      case "invalid":
        toast.failed("Action failed", result.errors.map(({ message }) => message).join("; "));
    }
  }

  async function onDelete() {
    const { kind } = await remove({ linkId });
    if (kind === "not_found") {
      toast.failed("Not deleted", `/${code} no longer exists.`);
      return;
    }
    toast.done(`/${code} deleted`);
    // Redirect only if the user is still on the link's page. A deletion that was sent offline can finish after the user
    // has left.
    if (location.pathname === `/app/links/${linkId}`) router.push("/app/links");
  }

  return (
    <div className="flex flex-wrap gap-2">
      <Button disabled={isBlocked} onClick={() => show("edit")}>
        <Pencil aria-hidden className="size-4" />
        Edit
      </Button>
      <Button
        disabled={isBlocked && !isActive}
        onClick={() =>
          isActive
            ? show("disable")
            : void setEnabled(true).catch((error: unknown) =>
                toast.failed("Action failed", failureMessage(error)),
              )
        }
      >
        <Power aria-hidden className="size-4" />
        {isActive ? "Disable" : "Enable"}
      </Button>
      <Button look="danger" disabled={isBlocked} onClick={() => show("delete")}>
        <Trash2 aria-hidden className="size-4" />
        Delete
      </Button>
      {hasDialogs && (
        <>
          <LinkForm isOpen={open === "edit"} onClose={close} link={link} />
          <ConfirmDialog
            isOpen={open === "disable"}
            onClose={close}
            title={`Disable /${code}?`}
            confirm="Disable"
            action={() => setEnabled(false)}
          >
            <p>Visitors will see a 410 Gone page. You can enable the short link again later.</p>
          </ConfirmDialog>
          <ConfirmDialog
            isOpen={open === "delete"}
            onClose={close}
            title={`Delete /${code}?`}
            confirm="Delete permanently"
            action={onDelete}
          >
            <p>This cannot be undone, and the code cannot be reused.</p>
            <p>The ledger keeps its {formatCount(link.billedUnits, "billed click")}.</p>
          </ConfirmDialog>
        </>
      )}
    </div>
  );
}
