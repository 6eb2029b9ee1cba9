// Demo User's short links and their visits.
import { createHash } from "node:crypto";
import { classifyRequest } from "../../lib/rules/links/classify.ts";
import type { SentClick } from "../../lib/rules/links/click.ts";
import type { ImportedLink } from "../../lib/rules/links/import/run.ts";

interface SampleLink extends ImportedLink {
  readonly code: string;
  readonly visits: number;
}

/** Oldest first, so the list shows the last one at the top. */
export const SAMPLE_LINKS: readonly SampleLink[] = [
  { code: "menu", title: "Table cards", target: "https://cafe.example/menu", tags: ["print"], visits: 45 },
  {
    code: "beta-invite",
    title: "First 50 testers",
    target: "https://forms.example/beta",
    capUnits: 50,
    visits: 70,
  },
  {
    code: "webinar",
    title: "Pricing webinar",
    target: "https://events.example/pricing",
    tags: ["newsletter"],
    visits: 110,
  },
  { code: "handbook", title: "Getting started", target: "https://help.example/start", visits: 170 },
  {
    code: "launch",
    title: "Launch announcement",
    target: "https://blog.example/launch",
    tags: ["newsletter", "social"],
    visits: 640,
  },
];

/** Each list starts with its most common value. */
const COUNTRIES = ["US", "DE", "GB", "IN", "BR", "JP", "XX"];
const REFERRERS = [
  "https://news.example/",
  "",
  "https://mail.example/",
  "https://social.example/",
  "https://search.example/",
];
const AGENTS = [
  "Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/141.0.0.0 Safari/537.36",
  "Mozilla/5.0 (iPhone; CPU iPhone OS 18_5 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) Version/18.5 Mobile/15E148 Safari/604.1",
  "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0",
  "Mozilla/5.0 (iPad; CPU OS 18_5 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) Version/18.5 Mobile/15E148 Safari/604.1",
  "Googlebot/2.1",
];

/** Returns a link's visits in time order. They are the same for one `seed`, so recording them twice adds nothing. */
export function sampleClicks(
  { code, visits }: SampleLink,
  fromMs: number,
  spanMs: number,
  seed: string,
): SentClick[] {
  return Array.from({ length: visits }, (_, index) => {
    const hash = createHash("sha256").update(`${code} ${index}${seed}`).digest();
    const share = (offset: number): number => hash.readUInt32BE(offset) / 2 ** 32;
    const pick = (list: readonly string[], offset: number): string =>
      list[Math.floor(share(offset) ** 2 * list.length)] ?? "";
    const headers = new Headers({
      referer: pick(REFERRERS, 0),
      "user-agent": pick(AGENTS, 4),
      country: pick(COUNTRIES, 12),
    });
    return {
      key: hash.toString("hex", 16),
      // The exponent makes the traffic grow over time.
      atMs: fromMs + Math.floor(share(8) ** 0.7 * spanMs),
      served: "target",
      ...classifyRequest({ method: "GET", headers }, undefined, "country"),
    };
  }).toSorted((a, b) => a.atMs - b.atMs);
}
