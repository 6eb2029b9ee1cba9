"use client";

import { useMutation } from "convex/react";
import type { FunctionReturnType } from "convex/server";
import { type ReactNode, useState } from "react";
import { api } from "../../../convex/_generated/api";
import { LinkState } from "../../components/links/link-badges.tsx";
import { Badge } from "../../components/ui/badge.tsx";
import { Button } from "../../components/ui/button.tsx";
import { formatUnits } from "../../components/ui/format.ts";
import { type Column, Table } from "../../components/ui/table.tsx";
import { OwnerLink } from "../owner-link.tsx";
import { AdminOnly } from "../../components/forms/read-only.tsx";
import { BlockButton } from "./block-button.tsx";
import { RefundClicksDialog, type RefundTarget } from "./refund-clicks.tsx";

export const LINK_TABLE_PAGE_SIZE = 20;

type Found = FunctionReturnType<typeof api.takedown.search>["links"][number];
type OwnedLink = Found & { readonly isPaused?: boolean };

/** Shows a link's target URLs as plain text, because they may be malicious. */
function Targets({ link }: { link: OwnedLink }): ReactNode {
  const targets = {
    "": link.target,
    "Over the click cap: ": link.overCapTarget,
    "After expiry: ": link.expiredTarget,
  };
  return Object.entries(targets).map(
    ([name, url]) =>
      url !== null && (
        <span key={name} className="line-clamp-3 font-normal wrap-anywhere text-muted" title={url}>
          {name}
          {url}
        </span>
      ),
  );
}

function Status({ link }: { link: OwnedLink }): ReactNode {
  const { block, deletedAtMs } = link;
  return (
    <>
      {deletedAtMs === null ? <LinkState link={link} /> : <Badge>deleted</Badge>}
      {block !== null && (
        <span className="mt-1 line-clamp-3 max-w-48 text-xs wrap-anywhere text-muted" title={block.reason}>
          {block.scope === "account" && "All short links: "}
          {block.reason}
        </span>
      )}
    </>
  );
}

function BlockLink({ link: { id: linkId, code, block } }: { link: OwnedLink }): ReactNode {
  const blockLink = useMutation(api.takedown.blockLink);
  const isBlocked = block?.scope === "link";
  return (
    <BlockButton
      what={`/${code}`}
      label={
        <>
          {isBlocked ? "Lift block" : "Block"}
          <span className="sr-only">{`${isBlocked ? " of" : ""} /${code}`}</span>
        </>
      }
      isBlocked={isBlocked}
      effect="The customer cannot edit, enable or delete the short link."
      save={(reason) => blockLink({ linkId, reason })}
    />
  );
}

const OWNER: Column<OwnedLink> = {
  name: "Customer",
  cell: (link) => <OwnerLink account={{ id: link.accountId, name: link.accountName }} tab="links" />,
};

const COLUMNS: readonly Column<OwnedLink>[] = [
  {
    name: "Short link",
    cell: (link) => (
      <>
        <span className="block font-mono font-medium wrap-anywhere">/{link.code}</span>
        <Targets link={link} />
      </>
    ),
  },
  OWNER,
  { name: "Status", cell: (link) => <Status link={link} /> },
  {
    name: "Billable clicks",
    isNumber: true,
    cell: ({ billedUnits, refundedUnits }) => (
      <>
        {formatUnits(billedUnits)}
        {refundedUnits > 0 && (
          <span className="block text-xs text-muted">{formatUnits(refundedUnits)} refunded</span>
        )}
      </>
    ),
  },
];

const actionsColumn = (onRefund: (target: RefundTarget) => void): Column<OwnedLink> => ({
  name: "Actions",
  isActions: true,
  cell: (link) => (
    <AdminOnly>
      <span className="inline-flex flex-wrap justify-end gap-2">
        {link.billedUnits > 0 && (
          <Button size="sm" onClick={() => onRefund({ linkId: link.id, code: link.code })}>
            Refund clicks<span className="sr-only">{` on /${link.code}`}</span>
          </Button>
        )}
        {(link.deletedAtMs === null || link.block?.scope === "link") && <BlockLink link={link} />}
      </span>
    </AdminOnly>
  ),
});

export function LinkTable(props: {
  links: readonly Found[];
  pausedAccountIds?: readonly string[];
  hasOwners?: boolean;
}): ReactNode {
  const [refunding, setRefunding] = useState<RefundTarget>();
  const columns = COLUMNS.filter((column) => props.hasOwners === true || column !== OWNER);
  return (
    <>
      <Table
        label="Short links"
        columns={[...columns, actionsColumn(setRefunding)]}
        rows={props.links.map((link) => ({
          ...link,
          isPaused: props.pausedAccountIds?.includes(link.accountId),
        }))}
        keyOf={({ id }) => id}
      />
      <RefundClicksDialog target={refunding} onClose={() => setRefunding(undefined)} />
    </>
  );
}
