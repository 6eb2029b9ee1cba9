import { docsSections, readGuides } from "../../app/(site)/docs/guides.ts";
import { expectAccessible, scriptBytes, SCRIPT_BYTES_MAX, scrollWidth } from "./screen-checks.ts";
import { collectErrors, expect, signUp, test } from "./stack.ts";

const PAGES = [
  "/",
  "/docs",
  ...docsSections()
    .flatMap(({ pages }) => pages)
    .map(({ href }) => href),
];
/**
 * The pages to check for accessibility, one per layout. All guides share a renderer, so two guides that have tables,
 * lists and highlighted code cover the rest.
 */
const AXE_PAGES = [
  "/",
  "/docs",
  "/docs/quickstart",
  "/docs/sdk",
  "/docs/api",
  "/docs/errors",
  "/docs/search?q=refund",
  "/no/such/page",
];

test("axe finds nothing serious on the pages of the site, in both themes", async ({ page, stack }) => {
  // The API reference is a very large page.
  test.slow();
  for (const path of AXE_PAGES) {
    await page.goto(`${stack.siteUrl}${path}`);
    await expectAccessible(page, path);
  }
});

test("on a phone no page of the site scrolls sideways or logs an error", async ({ page, context, stack }) => {
  const errors = collectErrors(context);
  await page.setViewportSize({ width: 390, height: 844 });
  for (const path of PAGES) {
    const answer = await page.goto(`${stack.siteUrl}${path}`);
    expect(answer?.headers()["content-security-policy"], path).toContain("default-src 'self'");
    expect(await scrollWidth(page), path).toBeLessThanOrEqual(390);
  }
  // Clients that have not loaded a page request the icon at this default path.
  expect((await page.request.get(`${stack.siteUrl}/favicon.ico`)).status()).toBe(200);
  expect(errors).toEqual([]);
});

test("every link on the site leads to an existing page and anchor", async ({ page, stack }) => {
  const targets = new Set<string>();
  for (const path of PAGES) {
    await page.goto(`${stack.siteUrl}${path}`);
    const links = await page
      .locator("a[href]")
      .evaluateAll((all) => all.map((link) => (link as HTMLAnchorElement).href));
    for (const link of links) if (link.startsWith(stack.siteUrl)) targets.add(link);
    const lost = await page
      .locator('a[href^="#"]')
      .evaluateAll((all) =>
        all
          .map((link) => decodeURIComponent((link as HTMLAnchorElement).hash.slice(1)))
          .filter((id) => document.getElementById(id) === null),
      );
    expect(lost, path).toEqual([]);
  }
  const addresses = new Set([...targets].map((link) => link.split("#")[0]!));
  expect(addresses.size).toBeGreaterThan(10);
  // Sign in first. Otherwise every URL under /app and /ops redirects to the sign-in, whether it exists or not.
  await signUp(page, stack, { isOperator: true, target: "/ops" });
  for (const address of addresses) {
    const answer = await page.request.get(address, { maxRedirects: 0 });
    expect(answer.status(), address).toBe(address.includes("/api/auth/register") ? 307 : 200);
  }
});

test("a search of the docs leads to the section, also with a typo", async ({ page, stack }) => {
  await page.goto(`${stack.siteUrl}/docs`);
  await page.getByRole("searchbox").fill("engine rom shufle");
  await page.keyboard.press("Enter");
  await page.getByRole("list", { name: "Results" }).getByRole("link").first().click();
  await expect(page.locator(":target")).toHaveText("Labs");
});

test("a guide lists its headings, and shows its picture", async ({ page, stack }) => {
  await page.goto(`${stack.siteUrl}/docs/hosted-page`);
  const pictures = page.getByRole("article").getByRole("img");
  for (const picture of [pictures.first(), pictures.last()])
    await expect(picture).not.toHaveJSProperty("naturalWidth", 0);
  const headings = page.getByRole("navigation", { name: "On this page" });
  await headings.getByRole("link", { name: "Read the amounts" }).click();
  await expect(page.locator(":target")).toHaveText("Read the amounts");
});

test("an old link leads to the heading's new page, and an unknown guide is a 404", async ({
  page,
  stack,
}) => {
  await page.goto(`${stack.siteUrl}/docs/price-lists#tiers-and-packages`);
  await expect(page).toHaveURL(`${stack.siteUrl}/docs/billing-rules#tiers-and-packages`);
  expect(await (await page.request.get(`${stack.siteUrl}/docs/plans-as-code.md`)).text()).toMatch(
    /^# Set your/,
  );
  expect((await page.request.get(`${stack.siteUrl}/docs/missing`)).status()).toBe(404);
});

test("the API reference lists every operation in the OpenAPI document", async ({ page, stack }) => {
  const document = (await (await fetch(`${stack.url}/api/v1/openapi.json`)).json()) as {
    paths: Record<string, Record<string, { operationId?: string; summary?: string }>>;
  };
  const operations = Object.values(document.paths)
    .flatMap((item) => Object.values(item))
    .filter(({ operationId }) => operationId !== undefined);
  expect(operations.length).toBeGreaterThan(30);
  await page.goto(`${stack.siteUrl}/docs/api`);
  for (const { operationId, summary } of operations) {
    const fold = page.locator("details", { has: page.locator(`[id="${operationId}"]`) }).last();
    await expect(fold.locator("h3")).toHaveText(summary ?? "");
  }
  const start = page.locator("#startJob");
  await expect(start).toBeHidden();
  await page.locator("summary", { hasText: "Create a job" }).focus();
  await page.keyboard.press("Enter");
  await expect(start).toContainText(`curl -s -X POST ${stack.siteUrl}/api/v1/jobs`);
  await start.getByText("Body", { exact: true }).click();
  await expect(start.getByText("Units to hold")).toBeVisible();
});

test("a link to an operation or an object opens it without JavaScript", async ({ browser, stack }) => {
  const context = await browser.newContext({ javaScriptEnabled: false });
  const page = await context.newPage();
  await page.goto(`${stack.siteUrl}/docs/api#getUsage`);
  const usage = page.locator("#getUsage");
  await expect(usage.getByText("Responses", { exact: true })).toBeVisible();
  await usage.getByText("Responses", { exact: true }).click();
  await usage.getByRole("link", { name: /Limit/ }).first().click();
  await expect(page.locator("#Limit").getByText("readAtMs", { exact: true })).toBeVisible();
  await context.close();
});

test("the site's pages stay within the JavaScript budget of a screen", async ({ page, stack }) => {
  for (const path of ["/", "/docs/api"]) {
    expect(await scriptBytes(page, `${stack.siteUrl}${path}`), path).toBeLessThan(SCRIPT_BYTES_MAX);
  }
});

test("/llms.txt links to every guide as Markdown, and to the OpenAPI document", async ({ page, stack }) => {
  const get = (path: string) => page.request.get(`${stack.siteUrl}${path}`);
  const index = await (await get("/llms.txt")).text();
  for (const { name, source } of readGuides()) {
    expect(index).toContain(`(/docs/${name}.md)`);
    const response = await get(`/docs/${name}.md`);
    expect(response.headers()["content-type"]).toBe("text/markdown; charset=utf-8");
    expect(await response.text()).toBe(source);
  }
  expect(index).toContain("(/api/v1/openapi.json)");
  expect((await get("/docs/README.md")).status()).toBe(404);
});
