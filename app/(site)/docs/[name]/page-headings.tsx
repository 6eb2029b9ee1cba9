import type { ReactNode } from "react";
import { type Guide, splitAtHeadings } from "../guides.ts";

/** Lists a guide's headings beside it on a wide screen, and in a closed list above it on a narrow one. */
export function PageHeadings({ guide }: { guide: Guide }): ReactNode {
  const parts = splitAtHeadings(guide).filter(({ depth }) => depth === 2 || depth === 3);
  if (parts.length === 0) return null;
  const list = (
    <ul className="mt-2 flex flex-col border-l border-line">
      {parts.map(({ id, depth, heading }) => (
        <li key={id}>
          <a
            href={`#${id}`}
            className={`block py-1 text-muted hover:text-ink ${depth === 2 ? "pl-3" : "pl-6"}`}
          >
            {heading}
          </a>
        </li>
      ))}
    </ul>
  );
  return (
    <nav
      aria-label="On this page"
      className="text-sm xl:sticky xl:top-4 xl:order-last xl:max-h-[calc(100dvh-2rem)] xl:self-start xl:overflow-y-auto"
    >
      <details className="xl:hidden">
        <summary className="cursor-pointer font-medium">On this page</summary>
        {list}
      </details>
      <div className="max-xl:hidden">
        <p className="text-xs font-semibold">On this page</p>
        {list}
      </div>
    </nav>
  );
}
