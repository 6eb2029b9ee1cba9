"use client";

import Link from "next/link";
import { usePathname } from "next/navigation";
import { TextField } from "../../components/field.tsx";

export function DocsNav({ pages }: { pages: readonly { href: string; title: string }[] }) {
  const path = usePathname();
  return (
    <nav
      aria-label="Documentation"
      className="mb-6 lg:sticky lg:top-4 lg:-m-1 lg:max-h-[calc(100dvh-2rem)] lg:self-start lg:overflow-y-auto lg:p-1"
    >
      <form role="search" action="/docs/search" className="mb-3">
        <TextField
          label="Search the docs"
          hideLabel
          type="search"
          name="q"
          placeholder="Search"
          maxLength={100}
          required
        />
      </form>
      <ul className="flex flex-wrap gap-1 lg:flex-col">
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
    </nav>
  );
}
