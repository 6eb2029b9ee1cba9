"use client";

import { useMutation, useQuery } from "convex/react";
import type { ReactNode } from "react";
import { api } from "../../../../convex/_generated/api";
import { BlockedLinkNotice } from "../../../components/links/block-notice.tsx";
import { Badge } from "../../../components/ui/badge.tsx";
import { formatCount } from "../../../components/ui/format.ts";
import { ListBody } from "../../../components/lists/list-body.tsx";
import { Panel } from "../../../components/ui/panel.tsx";
import { useList } from "../../../components/lists/use-list.ts";
import { BlockButton } from "../../links/block-button.tsx";
import { LINK_TABLE_PAGE_SIZE, LinkTable } from "../../links/link-table.tsx";
import { AdminOnly } from "../../../components/forms/read-only.tsx";

export function LinksPanel({ accountId }: { accountId: string }): ReactNode {
  const list = useList(api.takedown.linksOfAccount, { accountId, limit: LINK_TABLE_PAGE_SIZE });
  const blockAll = useMutation(api.takedown.blockAccountLinks);
  const unbilledClicks = useQuery(api.takedown.unbilledClicks, { accountId }) ?? 0;
  const block = list.page?.accountBlock ?? null;
  return (
    <Panel
      id="links"
      title="Short links"
      about={
        unbilledClicks > 0
          ? "This customer has no plan, so its clicks are not billed. Its short links redirect unless you block them."
          : "Newest first."
      }
      docs="links#take-down-a-short-link"
      aside={
        list.page !== undefined && (
          <div className="flex flex-wrap items-center gap-3">
            {unbilledClicks > 0 && <Badge tone="warn">{formatCount(unbilledClicks, "unbilled click")}</Badge>}
            <AdminOnly>
              <BlockButton
                what="all short links"
                label={block === null ? "Block all short links" : "Lift block of all short links"}
                isBlocked={block !== null}
                effect="The customer cannot create, import, edit, enable or delete short links."
                save={(reason) => blockAll({ accountId, reason })}
              />
            </AdminOnly>
          </div>
        )
      }
    >
      <BlockedLinkNotice block={block} />
      <ListBody
        list={list}
        rows={list.page?.links}
        what="short links"
        loading="short links"
        noMatches={<p className="text-sm text-muted">This customer has no short links.</p>}
      >
        {(links) => <LinkTable links={links} />}
      </ListBody>
    </Panel>
  );
}
