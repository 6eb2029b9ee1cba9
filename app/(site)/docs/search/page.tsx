import type { Metadata } from "next";
import type { ReactElement } from "react";
import { linkClass } from "../../../components/ui/button.tsx";
import { DocsHeader } from "../docs-head.tsx";
import { SearchBox } from "../search-box.tsx";
import { QUERY_LENGTH_MAX, searchDocs } from "./search-docs.ts";

export const metadata: Metadata = { title: "Search", robots: { index: false } };

interface Props {
  readonly searchParams: Promise<{ readonly q?: string | string[] }>;
}

export default async function SearchPage({ searchParams }: Props): Promise<ReactElement> {
  const { q = "" } = await searchParams;
  const query = [q].flat().join(" ").trim().slice(0, QUERY_LENGTH_MAX);
  const results = searchDocs(query);
  const found = results.length === 0 ? `No results for “${query}”.` : `Results for “${query}”.`;
  return (
    <>
      <DocsHeader title="Search">{query === "" ? "Enter a word to search the docs." : found}</DocsHeader>
      <SearchBox query={query} />
      <ol aria-label="Results" className="flex max-w-3xl flex-col gap-6">
        {results.map(({ href, page, heading, text }) => (
          <li key={href} className="flex flex-col gap-1">
            <a href={href} className={`${linkClass} font-medium`}>
              {heading === page ? page : `${page}: ${heading}`}
            </a>
            <p className="text-sm wrap-anywhere text-muted">{text}</p>
          </li>
        ))}
      </ol>
    </>
  );
}
