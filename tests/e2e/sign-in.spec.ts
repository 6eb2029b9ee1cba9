import type { BrowserContext, Route } from "@playwright/test";
import { expect, expectUsageFigure, signIn, signUp, test } from "./stack.ts";

async function tokenCookies(context: BrowserContext): Promise<string[]> {
  return (await context.cookies()).map(({ name }) => name).filter((name) => /token/.test(name));
}

test("a sign-in ends on the screen that was originally requested", async ({ page, stack }) => {
  await signUp(page, stack, { target: "/app?from=mail" });
  await expect(page).toHaveURL(`${stack.siteUrl}/app?from=mail`);
});

test("a sign-in that starts at 127.0.0.1 continues at the site's own host", async ({ page, stack }) => {
  await page.goto(`${stack.url}/app`);
  // Fill in the form directly, because `signUp` would start again at the site's own host.
  await page.getByLabel("Given name").fill("Other");
  await page.getByLabel("Family name").fill("Host");
  await page.getByLabel("Email").fill("other.host@example.org");
  await page.getByRole("button", { name: "Create and continue" }).click();
  await page.waitForURL(`${stack.siteUrl}/app`);
  await expectUsageFigure(page, "Limit", "10,000");
});

test("signing out ends the session, also for a copy of its cookies, and the next visit requires a new sign-in", async ({
  browser,
  page,
  context,
  stack,
}) => {
  const person = await signUp(page, stack);
  await using copied = await browser.newContext({ storageState: await context.storageState() });
  const copy = await copied.newPage();
  await copy.goto(`${stack.siteUrl}/app`);
  await expectUsageFigure(copy, "Limit", "10,000");
  await page.getByRole("link", { name: "Sign out" }).click();
  await page.waitForURL(`${stack.siteUrl}/`);
  expect(await tokenCookies(context)).toEqual([]);
  await expect(copy.getByText("Your session has ended")).toBeVisible();
  await signIn(page, stack, person);
  await expectUsageFigure(page, "Limit", "10,000");
  await page.goto(`${stack.siteUrl}/app/plan/change`);
  await expect(page.getByText(person.email).first()).toBeVisible();
});

test("a token renewal in flight in another tab does not restore the session after sign-out", async ({
  page,
  context,
  stack,
}) => {
  await signUp(page, stack);
  const other = await context.newPage();
  const asked = Promise.withResolvers<void>();
  const goesOn = Promise.withResolvers<void>();
  const answered = Promise.withResolvers<void>();
  // Forces the page's first token request to renew the token, as if it had expired, and delays the response.
  const renew = async (route: Route) => {
    const response = await route.fetch({ postData: '{"force":true}' });
    asked.resolve();
    await goesOn.promise;
    await route.fulfill({ response });
    answered.resolve();
  };
  await other.route("**/api/session", renew, { times: 1 });
  await other.goto(`${stack.siteUrl}/app`);
  await asked.promise;
  await page.getByRole("link", { name: "Sign out" }).click();
  // Give the sign-out three seconds, which is enough for it to finish if it wrongly does not wait for the token
  // renewal.
  await page.waitForURL(`${stack.siteUrl}/`, { timeout: 3_000 }).catch(() => undefined);
  goesOn.resolve();
  await answered.promise;
  await page.waitForURL(`${stack.siteUrl}/`);
  expect(await tokenCookies(context)).toEqual([]);
  await expect(other.getByText("Your session has ended")).toBeVisible();
});

test("opening a page does not use a refresh token", async ({ page, stack }) => {
  await signUp(page, stack);
  const asked: (string | null)[] = [];
  page.on("request", (request) => {
    if (request.url().endsWith("/api/session")) asked.push(request.postData());
  });
  await page.reload();
  await expectUsageFigure(page, "Limit", "10,000");
  expect(new Set(asked)).toEqual(new Set(['{"force":false}']));
});

test("a sign-in never redirects to another site", async ({ page, stack }) => {
  const person = await signUp(page, stack);
  await page.getByRole("link", { name: "Sign out" }).click();
  await page.waitForURL(`${stack.siteUrl}/`);
  const target = encodeURIComponent("https://evil.example/");
  await page.goto(`${stack.siteUrl}/api/auth/login?post_login_redirect_url=${target}`);
  await page.getByRole("button", { name: person.email }).click();
  await page.waitForURL((url) => url.origin === stack.siteUrl);
});

test("/ops returns 403 to a customer, on the page and in the functions", async ({ page, stack }) => {
  await signUp(page, stack);
  const answer = await page.goto(`${stack.siteUrl}/ops`);
  expect(answer?.status()).toBe(403);
  await expect(page.getByRole("heading", { name: "Operator access required" })).toBeVisible();

  await page.goto(`${stack.siteUrl}/app`);
  const token = await page.evaluate(async () => {
    const response = await fetch("/api/session", { method: "POST", body: "{}" });
    return ((await response.json()) as { accessToken: string }).accessToken;
  });
  const sessionId = (await page.context().cookies()).find(({ name }) => name === "holdfast_session")?.value;
  const called = await fetch(`${stack.convexUrl}/api/query`, {
    method: "POST",
    headers: { "content-type": "application/json", authorization: `Bearer ${token}` },
    body: JSON.stringify({ path: "health:forOperators", args: { sessionId }, format: "json" }),
  });
  expect(await called.json()).toMatchObject({ status: "error", errorData: { code: "forbidden" } });
});

test("/ops is open to a user with the operator permission", async ({ page, stack }) => {
  await signUp(page, stack, { isOperator: true, target: "/ops/health" });
  await expect(page.getByRole("heading", { name: "Sweeper" })).toBeVisible();
  await page.getByRole("button", { name: "Release expired holds" }).click();
  await expect(page.getByText(/holds (have expired|released)/)).toBeVisible();
});

test("only this site's own pages can fetch the session's token", async ({ page, stack }) => {
  await signUp(page, stack);
  const foreign = await fetch(`${stack.url}/api/session`, {
    method: "POST",
    headers: { "sec-fetch-site": "cross-site" },
  });
  expect(foreign.status).toBe(403);
  const anonymous = await fetch(`${stack.url}/api/session`, { method: "POST" });
  expect(anonymous.status).toBe(401);
});

test("signing in on two tabs leaves both signed in", async ({ page, context, stack }) => {
  const person = await signUp(page, stack);
  await page.goto("about:blank");
  await context.clearCookies();
  const other = await context.newPage();
  await page.goto(`${stack.siteUrl}/app/jobs`);
  await other.goto(`${stack.siteUrl}/app/links`);
  for (const tab of [page, other]) {
    await tab.getByRole("button", { name: person.email }).click();
    await expect(tab.getByRole("link", { name: "Sign out" })).toBeVisible();
  }
});
