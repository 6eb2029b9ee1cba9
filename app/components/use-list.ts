"use client";

import { useQuery } from "convex/react";
import {
  type FunctionArgs,
  type FunctionReference,
  type FunctionReturnType,
  getFunctionName,
} from "convex/server";
import { useMemo, useState } from "react";
import { useKept } from "./use-kept.ts";
import { type Pages, usePages } from "./use-pages.ts";

/** What the screens need of an answer that is one page of a list. */
export interface PageOfList {
  /** Of the next page; null after the last. */
  readonly cursor: string | null;
}

export interface List<Page> {
  /** The page that was asked for; while it is on its way, the last one that came. Undefined before the first. */
  readonly page: Page | undefined;
  readonly pages: Pages;
  /** Whether there are later pages than the one that is shown. They may have what it has not. */
  readonly hasMore: boolean;
  /** Whether `page` is an earlier one still. Its cursor leads nowhere now, and what it has not says nothing. */
  readonly isArriving: boolean;
}

// oxlint-disable-next-line typescript/no-explicit-any -- any arguments: useList gives those of the query back
type Query<Answer> = FunctionReference<"query", "public", any, Answer>;

/** Of a search that answers with its best finds alone. */
const ONE_PAGE: Pages = { cursor: null, number: 1, forth: () => {}, back: () => {} };

/** Each page is a bounded query. A search that has read this many without a match waits for the reader. */
const SKIPPED_MAX = 100;

/** A filter can leave a page without rows although later ones have some. */
const isGap = (page: PageOfList | undefined): page is { cursor: string } =>
  page !== undefined &&
  page.cursor !== null &&
  Object.values(page).every((field) => !Array.isArray(field) || field.length === 0);

/**
 * A list in pages, live. Another filter starts at its first page; "skip" asks for nothing. Pages without rows are
 * passed over. The first of them stays subscribed, because new rows arrive there.
 */
export function useList<ListQuery extends Query<PageOfList>>(
  query: ListQuery,
  filter: Omit<FunctionArgs<ListQuery>, "cursor"> | "skip",
): List<FunctionReturnType<ListQuery>> {
  const pages = usePages(getFunctionName(query), JSON.stringify(filter));
  const argsAt = (cursor: string | null): FunctionArgs<ListQuery> | "skip" =>
    filter === "skip" ? filter : { ...filter, cursor };
  const first = useQuery(query, argsAt(pages.cursor));

  const of = JSON.stringify([filter, pages.cursor]);
  const [skipped, setSkipped] = useState<{ of: string; cursor: string; count: number } | null>(null);
  const start = isGap(first) ? { of, cursor: first.cursor, count: 1 } : null;
  // The rows of the first page can have moved to the next one since it was passed over.
  if (skipped !== null && (start === null || skipped.of !== of)) setSkipped(null);
  const ahead = start !== null && skipped?.of === of ? skipped : start;
  const later = useQuery(query, ahead === null ? "skip" : argsAt(ahead.cursor));
  const isSearching = ahead !== null && ahead.count < SKIPPED_MAX && isGap(later);
  if (isSearching) setSkipped({ of, cursor: later.cursor, count: ahead.count + 1 });

  const answer = ahead === null ? first : isSearching ? undefined : later;
  return listOf(answer, useKept(answer), pages);
}

/** A search that answers at once with as much as it shows: a list of one page. "skip" asks for nothing. */
export function useSearch<Answer extends object>(
  query: Query<Answer>,
  args: Record<string, string> | "skip",
): List<Answer & PageOfList> {
  const answer = useQuery(query, args);
  const kept = useKept(answer);
  const page = useMemo(() => (kept === undefined ? undefined : { ...kept, cursor: null }), [kept]);
  return listOf(answer, page, ONE_PAGE);
}

/** `answer` is that to what is asked now, undefined while it is on its way; `page` the last one that came. */
export function listOf<Page extends PageOfList>(
  answer: object | undefined,
  page: Page | undefined,
  pages: Pages,
): List<Page> {
  const hasMore = page !== undefined && page.cursor !== null;
  return { page, pages, hasMore, isArriving: answer === undefined };
}
