import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

export interface Guide {
  readonly name: string;
  readonly title: string;
  readonly source: string;
}

/** Reading order. A guide that is not listed comes last. */
const ORDER = [
  "quickstart",
  "concepts",
  "dashboard",
  "gateway",
  "model-costs",
  "sdk",
  "testing-your-app",
  "usage-and-customers",
  "pricing",
  "price-lists",
  "billing-rules",
  "entitlements",
  "plans-as-code",
  "migrating",
  "statements",
  "stripe",
  "invoices",
  "stripe-meters",
  "links",
  "reminders",
  "webhooks",
  "configuration",
  "deployment",
  "operations",
  "backups",
  "archive",
  "security",
  "benchmarks",
  "testing",
];

function rank({ name }: Guide): number {
  return ORDER.includes(name) ? ORDER.indexOf(name) : ORDER.length;
}

let cached: readonly Guide[] | undefined;

/** The files of docs/. The server runs in the package root, and in production reads them once. */
export function readGuides(): readonly Guide[] {
  if (cached !== undefined && process.env.NODE_ENV === "production") return cached;
  cached = readdirSync(join(process.cwd(), "docs"))
    .filter((file) => file.endsWith(".md"))
    .map((file) => {
      const name = file.slice(0, -".md".length);
      const source = readFileSync(join(process.cwd(), "docs", `${name}.md`), "utf8");
      return { name, title: /^# (.+)/m.exec(source)?.[1] ?? name, source };
    })
    .toSorted((a, b) => rank(a) - rank(b));
  return cached;
}

/** The guides, followed by the generated references. */
export function docsPages(): { href: string; title: string }[] {
  return [
    ...readGuides().map(({ name, title }) => ({ href: `/docs/${name}`, title })),
    { href: "/docs/api", title: "API reference" },
    { href: "/docs/errors", title: "Errors" },
  ];
}

/** The site's URL for a link in a guide. Null for a repository file that the site does not serve. */
export function siteHref(href: string): string | null {
  if (/^(?:[a-z]+:|[/#])/i.test(href)) return href;
  const match = /^(?:\.\/)?([\w-]+)\.md(#.*)?$/.exec(href);
  return match === null ? null : `/docs/${match[1]}${match[2] ?? ""}`;
}
