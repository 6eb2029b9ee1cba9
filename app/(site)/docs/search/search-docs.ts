import MiniSearch from "minisearch";
import { routes } from "../../../../lib/server/api/router.ts";
import { PROBLEMS } from "../../../../lib/shared/problem.ts";
import { type Guide, readGuides, splitAtHeadings } from "../guides.ts";

/** A guide's text from one heading to the next, an operation of the API, or an error code. */
export interface GuideSection {
  readonly href: string;
  readonly page: string;
  readonly heading: string;
  readonly text: string;
}

export const QUERY_LENGTH_MAX = 100;
/**
 * Limits on the words, prefixes and results of a search. They bound the cost of a public search: each word scans the
 * index, and a very short prefix would match most of the index.
 */
const WORDS_MAX = 8;
const PREFIX_LENGTH_MIN = 3;
const RESULTS_MAX = 20;
const EXCERPT_LENGTH = 200;
/** The words of a question that are not its subject. Otherwise every heading that starts with "What" outranks it. */
const STOP_WORDS: ReadonlySet<string> = new Set(
  `a an and are can do does for happen happens how i if in is it its my of on or should the their
  there to we what when where which who why will with`.split(/\s+/),
);

function sectionsOf(guide: Guide): GuideSection[] {
  return splitAtHeadings(guide).map(({ id, heading, lines }) => ({
    href: `/docs/${guide.name}#${id}`,
    page: guide.title,
    heading,
    text: plainText(lines),
  }));
}

function plainText(lines: readonly string[]): string {
  return lines
    .join(" ")
    .replaceAll(/\[([^\]]*)\]\([^)]*\)|[`*]/g, "$1")
    .replaceAll(/(?:\s|\||---)+/g, " ")
    .trim();
}

/** Drops an ending, so that "payment fails" finds "Failed payments". */
const stemOf = (word: string): string => word.toLowerCase().replace(/(?<=\p{L}{3})(?:ing|e[ds]?|s)$/u, "");

const indexes = new WeakMap<readonly Guide[], MiniSearch<GuideSection>>();

function indexOf(guides: readonly Guide[]): MiniSearch<GuideSection> {
  const existing = indexes.get(guides);
  if (existing !== undefined) return existing;
  const fields = ["heading", "page", "text"];
  const index = new MiniSearch<GuideSection>({
    idField: "href",
    fields,
    storeFields: [...fields, "href"],
    processTerm: stemOf,
  });
  index.addAll(guides.flatMap(sectionsOf));
  index.addAll(
    routes.map(({ operationId, summary, method, path }) => ({
      href: `/docs/api#${operationId}`,
      page: "API reference",
      heading: summary,
      text: `${method} /api/v1${path}`,
    })),
  );
  index.addAll(
    Object.entries(PROBLEMS).map(([code, { status, title }]) => ({
      href: `/docs/errors#${code}`,
      page: "Errors",
      heading: code,
      text: `${status} ${title}`,
    })),
  );
  indexes.set(guides, index);
  return index;
}

/** Returns the best matching sections, each cut to an excerpt. Sections that contain every word are preferred. */
export function searchDocs(query: string): GuideSection[] {
  const index = indexOf(readGuides());
  const words = new Set(
    query
      .slice(0, QUERY_LENGTH_MAX)
      .toLowerCase()
      .match(/[^\s\p{Z}\p{P}]+/gu),
  );
  const subject = words.difference(STOP_WORDS);
  const terms = [...(subject.size > 0 ? subject : words)].slice(0, WORDS_MAX).join(" ");
  const search = (combineWith: "AND" | "OR") =>
    index.search(terms, {
      combineWith,
      prefix: (word) => word.length >= PREFIX_LENGTH_MIN,
      fuzzy: (word) => word.length >= PREFIX_LENGTH_MIN && 0.2,
      boost: { heading: 3 },
    });
  const withAllWords = search("AND");
  return (withAllWords.length > 0 ? withAllWords : search("OR")).slice(0, RESULTS_MAX).map((result) => {
    const { href, page, heading, text } = result as unknown as GuideSection;
    return { href, page, heading, text: excerpt(text, result.terms) };
  });
}

function excerpt(text: string, terms: readonly string[]): string {
  const first = terms.map((term) => text.toLowerCase().indexOf(term)).find((at) => at >= 0) ?? 0;
  const start = text.lastIndexOf(" ", first - EXCERPT_LENGTH / 4) + 1;
  const end = text.indexOf(" ", start + EXCERPT_LENGTH);
  return `${start > 0 ? "… " : ""}${end === -1 ? text.slice(start) : `${text.slice(start, end)} …`}`;
}
