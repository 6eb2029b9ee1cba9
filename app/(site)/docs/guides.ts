import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import GithubSlugger from "github-slugger";

export interface Guide {
  readonly name: string;
  readonly title: string;
  readonly source: string;
  /** The present address of each former heading, by its anchor. */
  readonly movedHeadings: ReadonlyMap<string, string>;
}

/** The guides of each section, in reading order. */
const SECTIONS = {
  Start: ["demo", "quickstart", "first-invoice", "concepts"],
  Meter: [
    "usage-and-customers",
    "queues",
    "agents",
    "gateway",
    "model-costs",
    "sdk",
    "python",
    "convex-app",
    "testing-your-app",
  ],
  Price: ["pricing", "change-your-prices", "credits", "seats", "entitlements"],
  Sell: ["stripe", "subscriptions", "trials", "hosted-page", "auto-top-up", "migrating"],
  "Run your business": [
    "dashboard",
    "revenue",
    "support",
    "failed-payments",
    "statements",
    "invoices",
    "webhooks",
  ],
  Operate: ["deployment", "upgrade", "convex", "operations", "reconciliation", "backups", "archive"],
  "Kinde and short links": [
    "walkthrough",
    "kinde",
    "kinde-app",
    "links",
    "reminders",
    "for-your-customers",
    "kinde-reference",
    "links-reference",
  ],
  Reference: [
    "billing-rules",
    "jobs-reference",
    "model-reference",
    "stripe-reference",
    "stripe-meters",
    "operations-reference",
    "security",
    "configuration",
    "api",
    "errors",
    "benchmarks",
  ],
};
const ORDER = Object.values(SECTIONS).flat();
const REFERENCES = [
  { name: "api", title: "API reference" },
  { name: "errors", title: "Errors" },
];

export interface DocsSection {
  readonly name: string;
  readonly pages: readonly { readonly href: string; readonly title: string }[];
}

function rank({ name }: Guide): number {
  return ORDER.includes(name) ? ORDER.indexOf(name) : ORDER.length;
}

let cached: readonly Guide[] | undefined;

/** Reads the guides from docs/, relative to the package root in which the server runs. Production reads them only once. */
export function readGuides(): readonly Guide[] {
  if (cached !== undefined && process.env.NODE_ENV === "production") return cached;
  // Each line has an old and a new address.
  const redirects = readFileSync(join(process.cwd(), "docs", "redirects.txt"), "utf8");
  const moves = Map.groupBy(redirects.matchAll(/^(\S+)(#\S+) (\S+)/gm), ([, page]) => page);
  cached = readdirSync(join(process.cwd(), "docs"))
    .filter((file) => file.endsWith(".md"))
    .map((file) => {
      const name = file.slice(0, -".md".length);
      const source = readFileSync(join(process.cwd(), "docs", `${name}.md`), "utf8");
      const movedHeadings = new Map(
        moves.get(name)?.map(([, , anchor, target]) => [anchor!, `/docs/${target}`]),
      );
      return { name, title: /^# (.+)/m.exec(source)?.[1] ?? name, source, movedHeadings };
    })
    .toSorted((a, b) => rank(a) - rank(b));
  return cached;
}

/** Returns the sections of the docs navigation, with both the guides and the generated references. */
export function docsSections(): DocsSection[] {
  const all = [...readGuides(), ...REFERENCES];
  return Object.entries(SECTIONS).map(([section, names]) => ({
    name: section,
    pages: names
      .flatMap((name) => all.filter((page) => page.name === name))
      .map(({ name, title }) => ({ href: `/docs/${name}`, title })),
  }));
}

export interface GuidePart {
  readonly id: string;
  readonly depth: number;
  readonly heading: string;
  readonly lines: string[];
}

/** Splits a guide at its headings. Each `id` is the anchor that rehype-slug gives the heading in the rendered guide. */
export function splitAtHeadings({ source }: Guide): GuidePart[] {
  const slugger = new GithubSlugger();
  const parts: GuidePart[] = [];
  let isCode = false;
  for (const line of source.split("\n")) {
    const [, marks, heading] = (!isCode && /^(#{1,4}) (.+)/.exec(line.replaceAll("`", ""))) || [];
    if (line.trimStart().startsWith("```")) isCode = !isCode;
    else if (marks === undefined || heading === undefined) parts.at(-1)?.lines.push(line);
    else parts.push({ id: slugger.slug(heading), depth: marks.length, heading, lines: [] });
  }
  return parts;
}

/** The site's URL for a link in a guide. Null for a repository file that the site does not serve. */
export function siteHref(href: string): string | null {
  if (/^(?:[a-z]+:|[/#])/i.test(href)) return href;
  const match = /^(?:\.\/)?([\w-]+)\.md(#.*)?$/.exec(href);
  return match === null ? null : `/docs/${match[1]}${match[2] ?? ""}`;
}
