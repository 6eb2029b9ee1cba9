import type { ReactNode } from "react";
import type { BlockView } from "../../../convex/model/links/blocks.ts";
import { Notice } from "../ui/notice.tsx";
import { LocalTimestamp } from "../ui/time.tsx";

export function BlockedLinkNotice({ block }: { block: BlockView }): ReactNode {
  if (block === null) return null;
  return (
    <Notice
      tone="bad"
      title={`An operator blocked ${block.scope === "link" ? "this short link" : "all short links of this account"}`}
      next="Visitors get a 410 Gone page, and no click is billed. Only an operator can lift the block."
    >
      <p className="wrap-anywhere">Reason: {block.reason}</p>
      <p>
        Since <LocalTimestamp ms={block.sinceMs} />
      </p>
    </Notice>
  );
}
