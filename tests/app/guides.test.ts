import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { renderToStaticMarkup } from "react-dom/server";
import { expect, test } from "vitest";
import { docsSections, readGuides, splitAtHeadings } from "../../app/(site)/docs/guides.ts";
import { renderGuide } from "../../app/(site)/docs/markdown.tsx";
import { searchDocs } from "../../app/(site)/docs/search/search-docs.ts";
import { METER_STATUS_LABELS, VERDICT_TEXTS } from "../../app/ops/reconciliation/labels.ts";

const rendered = new Map<string, string>();

function html(source: string): string {
  if (!rendered.has(source))
    rendered.set(
      source,
      renderToStaticMarkup(renderGuide({ name: "", title: "", source, movedHeadings: new Map() })),
    );
  return rendered.get(source)!;
}

test("relative links in the guides lead to existing files and headings", () => {
  const pages = new Map(readGuides().map(({ name, source }) => [join("docs", `${name}.md`), html(source)]));
  const links = readGuides().flatMap(({ name, source }) =>
    Array.from(source.matchAll(/\]\((?![a-z]+:|\/)([^)#\s]*)(?:#([^)\s]+))?\)/g), ([, file, anchor]) => ({
      name,
      path: join("docs", file || `${name}.md`),
      anchor,
    })),
  );
  expect(links.length).toBeGreaterThan(0);
  const broken = links.filter(
    ({ path, anchor }) =>
      !existsSync(path) || (anchor !== undefined && pages.get(path)?.includes(`id="${anchor}"`) === false),
  );
  expect(broken).toEqual([]);
});

test("each moved heading is gone from its page, and leads to one that exists", () => {
  const addresses = readGuides().flatMap((guide) =>
    ["", ...splitAtHeadings(guide).map(({ id }) => `#${id}`)].map((anchor) => `/docs/${guide.name}${anchor}`),
  );
  const moves = readGuides().flatMap((guide) =>
    Array.from(guide.movedHeadings, ([anchor, target]) => [`/docs/${guide.name}${anchor}`, target]),
  );
  expect(moves).toHaveLength(readFileSync("docs/redirects.txt", "utf8").trim().split("\n").length);
  expect(moves.filter(([from, to]) => addresses.includes(from!) || !addresses.includes(to!))).toEqual([]);
});

test("every guide is in a section", () => {
  const listed = docsSections().flatMap(({ pages }) => pages.map(({ href }) => href));
  expect(readGuides().filter(({ name }) => !listed.includes(`/docs/${name}`))).toEqual([]);
});

/** The targets of the "Learn more" links in a folder, each matched as a guide and a heading. */
function learnMoreLinks(folder: string): RegExpExecArray[] {
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith(".tsx"))
    .flatMap((file) => readFileSync(join(folder, file), "utf8").match(/ docs=(?:"[^"]*"|\{[^}]*\})/g) ?? [])
    .flatMap((property) => [...property.matchAll(/"([\w-]+)(?:#([\w-]+))?"/g)]);
}

test("a customer's screens link only to the customer's guide", () => {
  const links = ["app/app", "app/billing"].flatMap(learnMoreLinks);
  expect(new Set(links.map(([, name]) => name))).toEqual(new Set(["for-your-customers"]));
});

test("the screens link to existing guides and headings", () => {
  const links = learnMoreLinks("app");
  expect(links.length).toBeGreaterThan(0);
  for (const [, name, anchor] of links) {
    const source = readFileSync(join("docs", `${name}.md`), "utf8");
    expect(html(source)).toContain(anchor === undefined ? "<h1" : `id="${anchor}"`);
  }
});

test("the reconciliation guide names every status and verdict of the screen", () => {
  const guide = readFileSync("docs/reconciliation.md", "utf8");
  const names = [
    ...Object.values(METER_STATUS_LABELS).map(({ name }) => name),
    ...Object.keys(VERDICT_TEXTS).map((verdict) => `\`${verdict}\``),
  ];
  expect(names.filter((name) => !guide.includes(name))).toEqual([]);
});

test("links to guides become site URLs, and links to other repository files become text", () => {
  expect(html("[a](sdk.md#x) [b](../README.md) [c](https://example.com/a.md)")).toBe(
    '<p><a href="/docs/sdk#x">a</a> <span>b</span> <a href="https://example.com/a.md">c</a></p>',
  );
});

test("the listed headings of every guide have the anchors of its page", () => {
  for (const guide of readGuides()) {
    const anchors = Array.from(html(guide.source).matchAll(/<h[1-4] id="([^"]*)"/g), ([, id]) => id);
    expect(splitAtHeadings(guide).map(({ id }) => id)).toEqual(anchors);
  }
});

test("an image is loaded from the site's public folder", () => {
  expect(html("![A page](../public/assets/a.png)")).toContain('<img src="/assets/a.png" alt="A page"');
});

test.each([
  ["free trial", "/docs/trials#offer-a-free-trial"],
  ["cancel subscription", "/docs/subscriptions#cancel-a-subscription"],
  ["coupon", "/docs/stripe#give-a-discount-with-a-coupon"],
  ["annual billing", "/docs/subscriptions#sell-a-yearly-or-annual-plan"],
  ["test mode", "/docs/stripe#try-test-mode-on-a-laptop"],
  ["email", "/docs/stripe#email-customers"],
  ["refund pack", "/docs/support#refund-a-pack"],
  ["what happens when a payment fails", "/docs/failed-payments#handle-failed-payments"],
  ["why is my customer blocked", "/docs/support#find-out-why-a-customer-is-blocked"],
  ["undo a block", "/docs/support#block-a-customer-or-undo-a-block"],
  ["how do I add another operator", "/docs/dashboard#add-another-operator"],
  ["how do I upgrade Holdfast", "/docs/upgrade#upgrade-holdfast"],
  ["MRR", "/docs/revenue#see-revenue-and-mrr"],
  ["card declined", "/docs/failed-payments#what-happens-when-a-card-is-declined"],
  ["chargeback", "/docs/support#handle-a-dispute-or-chargeback"],
  ["churn", "/docs/revenue#see-who-has-churned"],
  ["queue", "/docs/queues#run-jobs-from-a-queue"],
  ["repair failed", "/docs/reconciliation#resolve-a-problem"],
])("a seller's search for %j finds its task among the first two results", (query, href) => {
  expect(searchDocs(query).slice(0, 2)).toContainEqual(expect.objectContaining({ href }));
});

test("code is highlighted and has a copy button", () => {
  expect(html("```ts\nconst a = 1;\n```")).toMatch(/hljs-keyword">const<[^]*<button/);
});

test("a search of the manual finds an error code", () => {
  expect(searchDocs("lease_lost")[0]?.href).toBe("/docs/errors#lease_lost");
});

test.each([
  ["what happens when a payment fails?", "payment fails"],
  ["How do I refund a pack", "refund pack"],
])("the question %j finds what its subject finds", (question, subject) => {
  expect(searchDocs(question)).toEqual(searchDocs(subject));
});

test("a search for only common words still finds sections", () => {
  expect(searchDocs("what is")).not.toEqual([]);
});
