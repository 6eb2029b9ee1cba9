"use client";

import Link from "next/link";
import { createContext, type ReactNode, useContext } from "react";
import type { LinkView } from "../../../convex/model/links/links.ts";
import { Badge } from "../ui/badge.tsx";
import { useDerivedFromNow } from "../ui/use-now.ts";

/** Whether the owner of the links on the screen has reached its click limit. */
export const AreLinksPaused = createContext(false);

export function LinkState({
  link: { isActive, block, capUnits, billedUnits, expiresAtMs, isPaused },
}: {
  /** `isPaused` is for a screen with the links of several owners. */
  link: LinkView & { readonly isPaused?: boolean };
}): ReactNode {
  const isExpired = useDerivedFromNow((nowMs) => expiresAtMs !== null && nowMs >= expiresAtMs);
  const areAllPaused = useContext(AreLinksPaused);
  if (block !== null) return <Badge tone="bad">blocked</Badge>;
  if (!isActive) return <Badge>disabled</Badge>;
  if (isExpired === true) return <Badge>expired</Badge>;
  if (capUnits !== null && billedUnits >= capUnits) return <Badge tone="warn">click cap reached</Badge>;
  return (isPaused ?? areAllPaused) ? <Badge tone="bad">paused</Badge> : <Badge tone="good">active</Badge>;
}

/** A link's tags. Each tag opens the list of links that have it. */
export function LinkTags({ tags }: { tags: readonly string[] }): ReactNode {
  return (
    <span className="relative flex flex-wrap gap-1 empty:hidden">
      {tags.map((tag) => (
        <Link
          key={tag}
          href={`/app/links?tag=${encodeURIComponent(tag)}`}
          prefetch={false}
          className="max-w-32 truncate rounded-md bg-sunken px-2 py-1 text-xs hover:underline"
        >
          {tag}
        </Link>
      ))}
    </span>
  );
}
