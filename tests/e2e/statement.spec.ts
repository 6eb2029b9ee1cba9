import { expectAccessible, scrollWidth } from "./screen-checks.ts";
import {
  collectErrors,
  expect,
  locateLinkCards,
  openMenuPage,
  locateTableRows,
  signUp,
  test,
} from "./stack.ts";

const FILE = [
  "Short link;Ziel;Clicks;Tags",
  "https://dub.sh/Menu;https://shop.test/menu;900;print, autumn",
  "https://dub.sh/app-store;https://\u0430pple.test/;5;",
  "https://dub.sh/a/b;https://shop.test/;1;",
].join("\r\n");
const headers = {
  "user-agent": "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0",
  referer: "https://news.test/today",
};

test("a click on an imported link is priced on the statement and matches the provider's meter", async ({
  page,
  context,
  stack,
}) => {
  const errors = collectErrors(context);
  await signUp(page, stack);
  await openMenuPage(page, "Plan");
  await page.getByRole("link", { name: "Change plan" }).click();
  await page.getByRole("button", { name: "Choose Pro" }).click();
  await expect(page.getByText("Plan Pro")).toBeVisible();

  await openMenuPage(page, "Short links");
  await expect(page.getByText(/mail scanner/)).toBeVisible();
  await page.getByRole("link", { name: "Import CSV" }).click();
  const file = { name: "links.csv", mimeType: "text/csv", buffer: Buffer.from(FILE, "utf16le") };
  await page.getByLabel("CSV file").setInputFiles(file);
  await expect(page.getByText("Choose its encoding")).toBeVisible();
  await page.getByLabel("Encoding").selectOption("utf-16le");
  await expect(page.getByLabel("Ziel")).toBeVisible();
  // The next file does not inherit that choice.
  await page.getByLabel("CSV file").setInputFiles({ ...file, name: "next.csv", buffer: Buffer.from(FILE) });
  await expect(page.getByLabel("Encoding")).toHaveValue("utf-8");
  await page.getByLabel("Ziel").selectOption("target");
  await expect(locateTableRows(page, "First rows")).toHaveCount(3);
  await page.getByRole("button", { name: "Import short links" }).click();
  await expect(page.getByText("2 short links created")).toBeVisible();
  await expect(locateTableRows(page, "Errors")).toContainText(["Row 4"]);
  await expectAccessible(page, "Import");

  await openMenuPage(page, "Short links");
  await expect(locateLinkCards(page)).toContainText(["xn--pple-43d.test", "shop.test"]);
  await page.getByRole("link", { name: "autumn" }).click();
  await expect(locateLinkCards(page)).toHaveCount(1);
  await page.getByRole("link", { name: "Details of /Menu" }).click();
  const response = await fetch(`${stack.url}/menu).`, { redirect: "manual", headers });
  expect(response.headers.get("location")).toBe("https://shop.test/menu");
  await expect(page.getByRole("list", { name: "Referrers" })).toContainText("news.test");
  await expect(page.getByRole("list", { name: "Countries" })).toHaveCount(0);
  await page.getByLabel("Error correction").selectOption("H");
  await expect(page.getByRole("img", { name: /^QR code/ })).toHaveAttribute("src", /level=H/);
  await page.getByRole("button", { name: "Edit" }).click();
  await page.getByLabel("Expires").fill("2020-01-01T00:00");
  await page.getByRole("button", { name: "Save" }).click();
  await expect(page.getByText("This time has passed")).toBeVisible();
  await page.getByLabel("Expires").fill("2099-01-01T00:00");
  await page.getByRole("button", { name: "Save" }).click();
  await expect(page.getByRole("dialog")).toHaveCount(0);
  await page.clock.setFixedTime("2099-01-02");
  await expect(page.getByText("expired", { exact: true })).toBeVisible();
  await page.clock.setSystemTime(Date.now());

  await openMenuPage(page, "Statement");
  await page.getByRole("button", { name: "Check now" }).click();
  const line = locateTableRows(page, "Charges");
  await expect(line).toContainText(/Verified1 at.*\$0\.001$/);
  await page.setViewportSize({ width: 390, height: 800 });
  expect(await scrollWidth(page)).toBeLessThanOrEqual(390);
  await line.getByRole("link", { name: "Clicks" }).click();
  await expect(locateTableRows(page, "Entries")).toHaveCount(1);
  expect(errors).toEqual([]);
});
