import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { POST as postToGateway } from "../../../app/api/gateway/v1/[[...path]]/route.ts";
import { GET, POST } from "../../../app/api/v1/[[...path]]/route.ts";
import { sharedRedirectService } from "../../../lib/server/redirect/deps.ts";
import { SERVER_SECRET, stubbedApi } from "./helpers/api.ts";

const api = await stubbedApi();

beforeEach(() => {
  vi.stubEnv("CONVEX_URL", api.convex.url);
  vi.stubEnv("HOLDFAST_SERVER_SECRET", SERVER_SECRET);
  vi.stubEnv("HOLDFAST_SHORT_URL", "http://localhost");
});
afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

test("a client that repeats a wrong key gets 429 without further calls to Convex", async () => {
  vi.stubEnv("HOLDFAST_TRUSTED_PROXIES", "1");
  vi.spyOn(performance, "now").mockReturnValue(1);
  api.convex.on("gate:usage", { errorData: { code: "unauthorized", message: "unknown key" } });
  const request = (client: string) => {
    const headers = { authorization: `Bearer hf_live_${"w".repeat(43)}`, "x-forwarded-for": client };
    return GET(new Request("http://localhost/api/v1/usage", { headers }));
  };
  const statuses: number[] = [];
  for (let index = 0; index < 150; index += 1) statuses.push((await request("192.0.2.1")).status);
  expect(statuses).toEqual([...Array(60).fill(401), ...Array(90).fill(429)]);
  expect(api.convex.calls).toHaveLength(60);
  expect((await request("192.0.2.2")).status).toBe(401);
});

test.each([
  ["/api/v1/jobs", POST, "gate:admit", { key: "k", units: 1 }, { code: "forbidden" }],
  [
    "/api/gateway/v1/responses",
    postToGateway,
    "gateway:resolve",
    { model: "m" },
    { error: { code: "forbidden" } },
  ],
])("the first POST of a key to %s reaches Convex with its body", async (path, post, name, body, refusal) => {
  api.convex.on("access/keys:owner", { value: "account" });
  api.convex.on(name, { errorData: { code: "forbidden", message: "missing scope" } });
  const headers = { authorization: `Bearer hf_live_${"n".repeat(43)}`, "content-type": "application/json" };
  const request = new Request(`http://localhost${path}`, {
    method: "POST",
    headers,
    body: JSON.stringify(body),
  });
  expect(await (await post(request)).json()).toMatchObject(refusal);
});

test.each([
  [{}, 503],
  [{ VERCEL: "1", HOLDFAST_SPOOL_DIR: ".holdfast-unused" }, 503],
  [{ HOLDFAST_ALLOW_CLICK_LOSS: "1" }, 302],
])("with %j, a click that cannot be recorded gets %i", { tags: ["slow"] }, async (env, status) => {
  const link = {
    linkId: "link",
    accountId: "account",
    location: "https://example.com/",
    isActive: true,
    isOverCap: false,
    overCapLocation: null,
  };
  api.convex.on("links:resolve", { value: link });
  api.convex.on("clicks:record", { status: 500, code: "Down", message: "down" });
  const redirects = sharedRedirectService({ waitUntil: () => undefined }, { ...process.env, ...env });
  onTestFinished(async () => {
    await redirects.close(0);
    Reflect.deleteProperty(globalThis, Symbol.for("holdfast.redirects"));
  });
  expect((await redirects.handle(new Request("http://localhost/abc1234"))).status).toBe(status);
  expect(redirects.metrics().turnedAway).toBe(status === 503 ? 1 : 0);
});
