import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import {
  AGENT_CHARS_MAX,
  classifyClick,
  classifyRequest,
  REFERRER_CHARS_MAX,
  unitsOf,
  type LinkState,
  type ServedResponse,
} from "../../../../lib/rules/links/classify.ts";
import { countryHeaderOf } from "../../../../lib/server/redirect/country-header.ts";

const CHROME =
  "Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/131.0.0.0 Safari/537.36";
const facebookApp = (carrier: string) =>
  `[FBAN/FB4A;FBAV/494.0.0.55.73;FBLC/en_GB;FBCR/${carrier};FBMF/samsung;FBPN/com.facebook.katana;FBDV/SM-A105F;]`;
const BROWSERS = [
  CHROME,
  "Mozilla/5.0 (iPhone; CPU iPhone OS 17_5 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) Version/17.5 Mobile/15E148 Safari/604.1",
  "Mozilla/5.0 (X11; Linux x86_64; rv:132.0) Gecko/20100101 Firefox/132.0",
  "Mozilla/5.0 (Linux; Android 14; Pixel 8) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/131.0.0.0 Mobile Safari/537.36",
  ...["Vodafone", "Verizon Wireless", ""].map(facebookApp),
];

const classify = (headers: Record<string, string>, method = "GET") =>
  classifyRequest(new Request("http://localhost/abc", { method, headers }));

describe("classifying a request", () => {
  test.each(BROWSERS)("a browser's GET is billable: %s", (agent) => {
    expect(classify({ "user-agent": agent, referer: "https://example.com/page" })).toEqual({
      class: "billable",
      rule: "no rule against it",
      agent,
      referrer: "https://example.com/page",
    });
  });

  test.each(BROWSERS)("HEAD with a browser's user agent is not billable: %s", (agent) => {
    expect(classify({ "user-agent": agent }, "HEAD")).toMatchObject({ class: "head", rule: "method: HEAD" });
  });

  test.each([
    ["Slackbot-LinkExpanding 1.0 (+https://api.slack.com/robots)", "bot"],
    ["WhatsApp/2.23.20.0 A", "WhatsApp"],
    ["facebookexternalhit/1.1 (+http://www.facebook.com/externalhit_uatext.php)", "facebook"],
    ["Mozilla/5.0 (compatible; Googlebot/2.1; +http://www.google.com/bot.html)", "Google"],
    ["TelegramBot (like TwitterBot)", "TelegramBot"],
    ["Mozilla/5.0 (compatible; bingbot/2.0; +http://www.bing.com/bingbot.htm)", "bot"],
    ["curl/8.5.0", "curl/8.5.0"],
    ["node", "node"],
    [facebookApp("crawler"), "crawl"],
  ])(
    "a link preview, a crawler or a tool is a bot, and the rule quotes its user agent: %s",
    (agent, quoted) => {
      const seen = classify({ "user-agent": agent });
      expect(seen).toMatchObject({ class: "bot", agent });
      expect(seen.rule).toMatch(new RegExp(`^isbot: .*${quoted}`));
    },
  );

  test("a missing or blank user agent is a bot", () => {
    expect(classify({})).toMatchObject({ class: "bot", rule: "no agent", agent: null });
    const spaces = { method: "GET", headers: { get: () => "   " } };
    expect(classifyRequest(spaces)).toMatchObject({ class: "bot", rule: "no agent", referrer: null });
  });

  test.each([
    ["Purpose", "prefetch", "purpose: prefetch"],
    ["Sec-Purpose", "prefetch;prerender", "sec-purpose: prefetch"],
    ["Sec-Purpose", "prefetch;anonymous-client-ip", "sec-purpose: prefetch"],
    ["Sec-Purpose", "Prefetch ; Prerender", "sec-purpose: prefetch"],
    ["X-Moz", "prefetch", "x-moz: prefetch"],
    ["X-Purpose", "preview", "x-purpose: preview"],
  ])("a prefetch is not billable: %s: %s", (name, value, rule) => {
    expect(classify({ "user-agent": CHROME, [name]: value })).toMatchObject({ class: "prefetch", rule });
  });

  test("any other purpose header is not a prefetch", () => {
    expect(classify({ "user-agent": CHROME, "sec-purpose": "prefetched", purpose: "navigate" }).class).toBe(
      "billable",
    );
  });

  test("the first matching rule decides: HEAD, then prefetch, then bot", () => {
    expect(classify({ purpose: "prefetch" }, "HEAD").class).toBe("head");
    expect(classify({ purpose: "prefetch" }).class).toBe("prefetch");
  });

  test("isbot is pinned to one version, because other versions classify differently", () => {
    const { dependencies } = JSON.parse(readFileSync("package.json", "utf8")) as {
      dependencies: Record<string, string>;
    };
    expect(dependencies["isbot"]).toMatch(/^\d+\.\d+\.\d+$/);
  });
});

describe("hostile headers", () => {
  const HUGE = 64 * 1024;

  test("a user agent and a referrer of 64 KB are truncated to 512 characters", () => {
    const seen = classify({
      "user-agent": `${CHROME} ${"x".repeat(HUGE)}`,
      referer: `https://e.com/${"y".repeat(HUGE)}`,
    });
    expect(seen.agent).toBe(`${CHROME} ${"x".repeat(HUGE)}`.slice(0, AGENT_CHARS_MAX));
    expect(seen.referrer).toHaveLength(REFERRER_CHARS_MAX);
  });

  test("text past the truncation point is not classified", () => {
    const agent = `${CHROME} ${"(x; y) ".repeat(80)}`;
    expect(classify({ "user-agent": agent }).class).toBe("billable");
    expect(classify({ "user-agent": `${agent.padEnd(AGENT_CHARS_MAX, "z")} Googlebot` }).class).toBe(
      "billable",
    );
    expect(classify({ "user-agent": `${CHROME} Googlebot` }).class).toBe("bot");
  });

  test("a rule quotes at most 64 characters of a user agent", () => {
    expect(classify({ "user-agent": "x".repeat(HUGE) }).rule).toBe(`isbot: ${"x".repeat(64)}`);
  });

  test("user agents crafted to cause regex backtracking are classified like any other", () => {
    for (const piece of ["/", "a/1.", "1.1 ", "(", "-", "; ", "mozilla/1.1 (compatible; ", "a 1.1 ", "\t"]) {
      const agent = piece.repeat(HUGE / piece.length);
      for (const text of [agent, `Mozilla/5.0 (${agent}`, `${agent}!`]) {
        const seen = classifyRequest({ method: "GET", headers: { get: () => text } });
        expect(seen.agent?.length ?? 0).toBeLessThanOrEqual(AGENT_CHARS_MAX);
      }
    }
  });

  test("truncation never splits a surrogate pair", () => {
    const text = `${"a".repeat(AGENT_CHARS_MAX - 1)}😀`;
    const seen = classifyRequest({ method: "GET", headers: { get: () => text } });
    expect(seen.agent).toBe("a".repeat(AGENT_CHARS_MAX - 1));
  });
});

describe("classifying a click by the link's state when it is written", () => {
  const billable = { class: "billable", rule: "no rule against it" } as const;
  const bot = { class: "bot", rule: "no agent" } as const;
  const link = (state: Partial<LinkState> = {}): LinkState => ({
    inactiveSinceMs: null,
    capUnits: null,
    billedUnits: 0,
    ...state,
  });
  const click = (served: ServedResponse, seen: typeof billable | typeof bot = billable) => ({
    atMs: 1_000,
    served,
    seen,
  });

  test.each([
    ["no cap", click("target"), link({ billedUnits: 9 }), "billable"],
    ["under the cap", click("target"), link({ capUnits: 10, billedUnits: 9 }), "billable"],
    ["at the cap", click("target"), link({ capUnits: 10, billedUnits: 10 }), "over_cap"],
    ["a cap of 0", click("target"), link({ capUnits: 0 }), "over_cap"],
    ["a bot at the cap", click("target", bot), link({ capUnits: 10, billedUnits: 10 }), "bot"],
    [
      "served the fallback, and the cap was raised since",
      click("over_cap_target"),
      link({ capUnits: 20, billedUnits: 10 }),
      "over_cap",
    ],
    ["served the over-cap page, and the cap was removed since", click("over_cap_page"), link(), "over_cap"],
    ["disabled at the instant", click("target"), link({ inactiveSinceMs: 1_000 }), "inactive"],
    [
      "disabled after the click, before the write",
      click("target"),
      link({ inactiveSinceMs: 1_001 }),
      "billable",
    ],
    ["served as inactive, and enabled since", click("inactive_page"), link(), "inactive"],
    ["a bot on an inactive link", click("inactive_page", bot), link(), "inactive"],
  ])("%s", (_name, asked, state, expected) => {
    const verdict = classifyClick(asked, state);
    expect(verdict.class).toBe(expected);
    expect(unitsOf(verdict.class)).toBe(expected === "billable" ? 1 : 0);
  });

  test("exactly the cap is billed, even if the redirect served more clicks", () => {
    let billedUnits = 0;
    for (let i = 0; i < 50; i++) {
      billedUnits += unitsOf(classifyClick(click("target"), link({ capUnits: 7, billedUnits })).class);
    }
    expect(billedUnits).toBe(7);
  });
});

test.each([
  ["DE", "DE"],
  [" gb ", "GB"],
  ["XK", "XK"],
  ...["XX", "T1", "ZZ", "EU", "DEU", "DE, US", "ß", "", null].map((value) => [value, null]),
])("the country header %j is the country %j", (value, country) => {
  const request = {
    method: "GET",
    headers: { get: (name: string) => (name === "cf-ipcountry" ? value : null) },
  };
  const header = countryHeaderOf({ HOLDFAST_COUNTRY_HEADER: " CF-IPCountry" });
  expect(classifyRequest(request, undefined, header).country).toBe(country);
  expect(classifyRequest(request, undefined, countryHeaderOf({}))).not.toHaveProperty("country");
});
