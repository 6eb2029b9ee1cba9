"use client";

import Link from "next/link";
import { usePathname } from "next/navigation";
import type { DocsSection } from "./guides.ts";
import { SearchBox } from "./search-box.tsx";

export function DocsNav({ sections }: { sections: readonly DocsSection[] }) {
  const path = usePathname();
  return (
    <nav
      aria-label="Documentation"
      className="mb-6 lg:sticky lg:top-4 lg:-m-1 lg:max-h-[calc(100dvh-2rem)] lg:self-start lg:overflow-y-auto lg:p-1"
    >
      {/* The page of results has its own box, which keeps the query. */}
      {path !== "/docs/search" && <SearchBox />}
      <Link href="/docs" prefetch={false} className="block px-2.5 py-1.5 text-sm text-accent lg:hidden">
        All pages
      </Link>
      {sections.map(({ name, pages }) => (
        // A phone shows only the open page's section.
        <div key={name} className={pages.some(({ href }) => href === path) ? "mt-3" : "mt-3 hidden lg:block"}>
          <p className="px-2.5 py-1 text-xs font-semibold">{name}</p>
          <ul aria-label={name} className="flex flex-wrap gap-1 lg:flex-col">
            {pages.map(({ href, title }) => (
              <li key={href}>
                <Link
                  href={href}
                  prefetch={false}
                  aria-current={path === href ? "page" : undefined}
                  className="block rounded-md px-2.5 py-1.5 text-sm text-muted hover:bg-sunken hover:text-ink aria-[current=page]:bg-accent-soft aria-[current=page]:font-medium aria-[current=page]:text-accent"
                >
                  {title}
                </Link>
              </li>
            ))}
          </ul>
        </div>
      ))}
    </nav>
  );
}
