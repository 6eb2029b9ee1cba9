import { mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import jsQR from "jsqr";
import { PNG } from "pngjs";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { formatClockState } from "../../../lib/shared/clock.ts";
import { openAccount, UNKNOWN_ID } from "../../lib/server/helpers/api.ts";

const LEVELS = ["L", "M", "Q", "H"];

async function openLink(fields = {}) {
  const account = await openAccount();
  const { link } = await account.own("POST /links", { target: "https://example.com/a", ...fields });
  return { ...account, link };
}

describe("QR codes of links", () => {
  test.each(LEVELS)("the PNG decodes to the short URL at level %s", async (level) => {
    const { call, link } = await openLink();
    const answer = await call(`/links/${link.id}/qr.png?size=300&margin=2&level=${level}`);
    expect([answer.status, answer.headers.get("content-type")]).toEqual([200, "image/png"]);
    const { width, height, data } = PNG.sync.read(answer.bytes);
    expect([width, height]).toEqual([300, 300]);
    expect(jsQR(new Uint8ClampedArray(data), width, height)?.data).toBe(link.url);
  });

  test("the SVG is served as an image that must not be cached", async () => {
    const { call, link } = await openLink();
    const answer = await call(`/links/${link.id}/qr.svg`);
    expect(answer.headers.get("content-type")).toBe("image/svg+xml");
    expect(answer.headers.get("cache-control")).toBe("private, no-store");
    expect(answer.text).toMatch(/^<svg [^>]*width="256"/);
  });

  test.each(["svg", "png"])(
    "all invalid options of a %s request are named, and no link is read",
    async (format) => {
      const { call, calls } = await openAccount();
      const answer = await call(`/links/${UNKNOWN_ID}/qr.${format}?size=63&margin=x&level=Z`);
      expect(answer.status).toBe(400);
      expect(answer.json.errors.map((error: { path: string }) => error.path)).toEqual([
        "size",
        "margin",
        "level",
      ]);
      expect(calls()).toEqual([]);
    },
  );

  test("an unknown or repeated option returns a 400 that names it", async () => {
    const { call } = await openAccount();
    for (const [query, path] of [
      ["colour=red", "colour"],
      ["size=64&size=128", "size"],
    ]) {
      const answer = await call(`/links/${UNKNOWN_ID}/qr.png?${query}`);
      expect([answer.status, answer.json.errors[0].path]).toEqual([400, path]);
    }
  });

  test("a size with fewer pixels than modules is a 400", async () => {
    const { call, link } = await openLink({ code: "x".repeat(64) });
    const answer = await call(`/links/${link.id}/qr.png?size=64&margin=16&level=H`);
    expect([answer.status, answer.json.errors[0].path]).toEqual([400, "size"]);
  });

  test.each(["svg", "png"])("another account's link has no %s", async (format) => {
    const { link, customer, ownKey } = await openLink();
    const other = await ownKey(await customer("other", {}));
    expect((await other(`GET /links/${link.id}/qr.${format}`)).status).toBe(404);
  });
});

test("a link's validation errors include their field names", async () => {
  const { own } = await openAccount();
  const errors = [{ path: "target", message: expect.stringContaining("https://") }];
  expect(await own("POST /links", { target: "javascript:alert(1)" })).toMatchObject({
    status: 400,
    code: "invalid",
    errors,
  });
});

test("a code that is taken is a 409", async () => {
  const { own } = await openLink({ code: "ABC" });
  const second = await own("POST /links", { target: "https://example.com", code: "ABC" });
  expect(second).toMatchObject({ status: 409, code: "code_taken" });
});

test("statistics end at the server's current time, so they include clicks from a test clock that is ahead", async () => {
  const { call, calls, link } = await openLink();
  const file = join(mkdtempSync(join(tmpdir(), "holdfast-clock-")), "clock.json");
  const virtualMs = Date.UTC(2040, 0, 1);
  writeFileSync(file, formatClockState({ anchorRealMs: Date.now(), anchorVirtualMs: virtualMs, rate: 0 }));
  vi.stubEnv("HOLDFAST_TEST_CLOCK", file);
  onTestFinished(() => void vi.unstubAllEnvs());
  expect((await call(`/links/${link.id}/stats`)).status).toBe(200);
  expect(calls().find(({ path }) => path === "links:stats")?.args).toMatchObject({
    fromMs: virtualMs - 7 * 86_400_000,
    untilMs: virtualMs,
  });
});
