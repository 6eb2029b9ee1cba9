"use client";

import { CornerDownRight, MousePointerClick } from "lucide-react";
import Link from "next/link";
import type { ReactNode } from "react";
import type { LinkView } from "../../../convex/model/links/links.ts";
import { CopyButton } from "../../components/ui/copy-button.tsx";
import { formatCount, formatUnits } from "../../components/ui/format.ts";
import { LinkState, LinkTags } from "../../components/links/link-badges.tsx";

export const withoutScheme = (url: string): string => url.replace(/^https?:\/\//, "");

/** One link in the list. The whole card opens the link's page, except for its copy button and tags. */
export function LinkCard({ link }: { link: LinkView }): ReactNode {
  const { id, code, url, title, target, billedUnits, capUnits } = link;
  return (
    <li className="relative flex flex-wrap items-center gap-x-4 gap-y-2 rounded-xl border border-line px-4 py-3 text-sm transition hover:border-edge hover:shadow-sm">
      {/* An initial stands in for the favicon, because loading that would contact the target's site. */}
      <span
        aria-hidden
        className="grid size-10 shrink-0 place-items-center rounded-full bg-accent-soft font-semibold text-accent uppercase max-sm:hidden"
      >
        {withoutScheme(target).replace(/^www\./, "")[0]}
      </span>
      <div className="min-w-0 flex-1 basis-56">
        <div className="flex items-center gap-x-1 max-sm:flex-wrap">
          <Link
            href={`/app/links/${id}`}
            prefetch={false}
            className="max-w-4/5 shrink-0 truncate font-semibold after:absolute after:inset-0"
          >
            <span className="sr-only">Details of </span>
            <span aria-hidden className="font-normal text-muted max-sm:hidden">
              {new URL(url).host}
            </span>
            /{code}
          </Link>
          <span className="relative -my-1.5 flex">
            <CopyButton isIcon text={url} label={`Copy ${url}`} />
          </span>
          <span className="truncate max-sm:basis-full">{title}</span>
        </div>
        <LinkTarget target={target} isTruncated />
      </div>
      <div className="flex flex-wrap items-center gap-2 max-sm:w-full">
        <LinkTags tags={link.tags} />
        <LinkState link={link} />
        <span className="ml-auto flex items-center justify-between gap-1.5 rounded-md border border-line bg-page px-2 py-1 whitespace-nowrap tabular-nums sm:min-w-36">
          <MousePointerClick aria-hidden className="size-4 text-accent" />
          <span className="sr-only">Billed: </span>
          {capUnits !== null && `${formatUnits(billedUnits)} of `}
          {formatCount(capUnits ?? billedUnits, "click")}
        </span>
      </div>
    </li>
  );
}

/** Where a link leads. The stored target is ASCII, so a look-alike host shows in its xn-- form. */
export function LinkTarget({ target, isTruncated }: { target: string; isTruncated?: boolean }): ReactNode {
  return (
    <p className="flex gap-1.5 text-sm text-muted">
      <CornerDownRight aria-hidden className="mt-0.5 size-3.5 shrink-0" />
      <span className={isTruncated ? "truncate" : "break-all"}>
        {isTruncated ? withoutScheme(target) : target}
      </span>
    </p>
  );
}
