"use client";

import { Link2, Plus, SearchX } from "lucide-react";
import Link from "next/link";
import { useSearchParams } from "next/navigation";
import { useState } from "react";
import { api } from "../../../convex/_generated/api";
import { Button, ButtonLink, buttonClass, linkClass } from "../../components/ui/button.tsx";
import { FilteredList } from "../../components/lists/filtered-list.tsx";
import { Panel, ScreenHeader } from "../../components/ui/panel.tsx";
import { EmptyState } from "../../components/ui/states.tsx";
import { useTextFilter } from "../../components/ui/use-filter.ts";
import { useList, useSearch } from "../../components/lists/use-list.ts";
import { BlockedLinkNotice } from "../../components/links/block-notice.tsx";
import { LinkForm } from "./link-form.tsx";
import { LinkCard } from "./link-card.tsx";
import { isAtClickLimit } from "../../components/billing/click-limit.ts";
import { ClickLimitNotice, useClickUsage } from "../../components/links/click-limit-notice.tsx";
import { AreLinksPaused } from "../../components/links/link-badges.tsx";

const PAGE = 20;

/** A live list of the account's short links, newest first. */
export function LinksScreen() {
  const [isMaking, setIsMaking] = useState(false);
  const [text, setText] = useTextFilter();
  const clicks = useClickUsage();
  const isSearch = text !== "";
  const tag = useSearchParams().get("tag") || undefined;
  // This query also runs during a search, because its result says whether the account is blocked.
  const listed = useList(api.links.list, { limit: PAGE, tag });
  const searched = useSearch(api.dashboard.links.search, isSearch ? { text } : "skip");
  const list = isSearch ? searched : listed;
  // A search covers only the newest links, so it can be incomplete even if it found nothing.
  const isCut = isSearch && searched.page?.hasMore === true;
  const block = listed.page?.accountBlock ?? null;
  const make = block === null && (
    <Button look="primary" onClick={() => setIsMaking(true)}>
      <Plus aria-hidden className="size-4" />
      New short link
    </Button>
  );
  return (
    <AreLinksPaused value={isAtClickLimit(clicks)}>
      <ScreenHeader title="Short links" docs="for-your-customers#billed-clicks" action={make}>
        Known bots and prefetches are not billed, but a mail scanner posing as a browser is.
      </ScreenHeader>
      <BlockedLinkNotice block={block} />
      <ClickLimitNotice usage={clicks} />
      <Panel
        id="links"
        title="Your short links"
        about={
          tag === undefined || isSearch ? undefined : (
            <>
              Tagged “{tag}”.{" "}
              <Link href="/app/links" prefetch={false} className={linkClass}>
                Show all
              </Link>
            </>
          )
        }
        aside={
          <div className="flex gap-2">
            {block === null && (
              <ButtonLink size="sm" href="/app/links/import">
                Import CSV
              </ButtonLink>
            )}
            <a download href="/api/v1/links/export?bom=true" className={buttonClass("secondary", "sm")}>
              Export CSV
            </a>
          </div>
        }
      >
        <FilteredList
          search={{
            label: "Search short links",
            placeholder: "Code, title, tag or target…",
            value: text,
            onSearch: setText,
          }}
          list={list}
          isFiltered={isSearch || tag !== undefined}
          rows={list.page?.links}
          what="short links"
          loadingRows={5}
          noMatches={
            <EmptyState icon={SearchX} title="No matching short links">
              {isCut &&
                "The search covers your newest 1,000 short links. Find an older one by its exact code."}
              {list.hasMore && "The next page may have some."}
            </EmptyState>
          }
          emptyState={
            <EmptyState icon={Link2} title="No short links yet" action={make}>
              A short link redirects visitors and counts each click.
            </EmptyState>
          }
        >
          {(links) => (
            <ul aria-label="Short links" className="flex flex-col gap-2">
              {links.map((link) => (
                <LinkCard key={link.id} link={link} />
              ))}
            </ul>
          )}
        </FilteredList>
        {isCut && searched.page.links.length > 0 && (
          <p className="text-sm text-muted">There may be more matches. Refine your search.</p>
        )}
      </Panel>
      <LinkForm isOpen={isMaking} onClose={() => setIsMaking(false)} link={null} />
    </AreLinksPaused>
  );
}
