import { createHash } from "node:crypto";
import { CONVEX_AUDIENCE } from "../../providers/kinde/environment.ts";
import type { PlainResponse } from "./messages.ts";

/**
 * A minimal HTML page for a message outside the app's screens. It has no scripts or external resources, and supports
 * dark mode.
 */
export interface Notice {
  readonly status: number;
  readonly title: string;
  /** Plain text. It is not escaped, so it must never contain user input. */
  readonly text: string;
  readonly links: readonly { readonly href: string; readonly name: string }[];
  readonly headers?: Readonly<Record<string, string>>;
}

const STYLE = [
  ":root{color-scheme:light dark;--page:#f7f7f5;--ink:#1c1d1f;--muted:#5a5d63;--accent:#0b5f66}",
  "@media(prefers-color-scheme:dark){:root{--page:#121416;--ink:#eceded;--muted:#a5abb2;--accent:#6fcfd6}}",
  "body{margin:0;background:var(--page);color:var(--ink);font:1rem/1.5 system-ui,sans-serif}",
  "main{max-width:40rem;margin:0 auto;padding:20vh 1.25rem 2rem}",
  "h1{font-size:1.75rem;line-height:1.2;margin:0 0 1rem}p{margin:0 0 1rem}.code{color:var(--muted)}",
  "a{color:var(--accent);text-underline-offset:.25em}:focus-visible{outline:2px solid var(--accent)}",
].join("");

/** The policy of notice pages. It allows only their own style, so they cannot load, run or submit anything. */
export const NOTICE_POLICY = [
  "default-src 'none'",
  `style-src 'sha256-${createHash("sha256").update(STYLE).digest("base64")}'`,
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join("; ");

/** The `Cache-Control` value that keeps browsers and proxies from storing a response. */
export const NO_STORE = "private, no-store";

export function noticePage({ status, title, text, links, headers }: Notice): PlainResponse {
  const anchors = links.map(({ href, name }) => `<p><a href="${href}">${name}</a></p>`);
  const html = `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="robots" content="noindex">
<title>${title}</title>
<style>${STYLE}</style>
</head>
<body>
<main>
${status >= 400 ? `<p class="code">${status}</p>` : ""}
<h1>${title}</h1>
<p>${text}</p>
${anchors.join("\n")}
</main>
</body>
</html>
`;
  return {
    status,
    headers: {
      "content-type": "text/html; charset=utf-8",
      "content-security-policy": NOTICE_POLICY,
      "cache-control": NO_STORE,
      "x-content-type-options": "nosniff",
      ...headers,
    },
    text: html,
  };
}

/** The page for a user who requests /ops without the operator permission. */
export const NOT_AN_OPERATOR_PAGE: PlainResponse = noticePage({
  status: 403,
  title: "Operator access required",
  text: "You do not have the operate:holdfast permission. If it was just granted, sign out and sign in again.",
  links: [
    { href: "/app", name: "Go to your account" },
    { href: "/api/auth/logout", name: "Sign out" },
  ],
});

/** The home page in standalone mode. Its visitors are the seller's customers, so it does not advertise Holdfast. */
export const STANDALONE_HOME_PAGE: PlainResponse = noticePage({
  status: 200,
  title: "Usage and billing",
  text: "To see your usage or manage your plan, open the billing link in the product that you use.",
  links: [{ href: "/ops", name: "Operator sign-in" }],
});

export const DATABASE_UNAVAILABLE_PAGE: PlainResponse = noticePage({
  status: 503,
  title: "The database is unavailable",
  text: "Your session could not be checked. Reload this page in a moment.",
  links: [{ href: "/api/health", name: "Check the server's health" }],
  headers: { "retry-after": "2" },
});

export const SIGN_OUT_FAILED_PAGE: PlainResponse = noticePage({
  status: 503,
  title: "Sign-out did not complete",
  text: "The database is unavailable, so your session could not be ended.",
  links: [{ href: "/api/auth/logout", name: "Try again" }],
});

export const PORTAL_FAILED_PAGE: PlainResponse = noticePage({
  status: 502,
  title: "The billing portal did not open",
  text: "Your plan and payment details are unchanged. Try again in a moment.",
  links: [{ href: "/app/plan", name: "Go to your plan" }],
});

/** The page for a user whose token lacks the audience that Convex requires. */
export const WRONG_AUDIENCE_PAGE: PlainResponse = noticePage({
  status: 503,
  title: "Sign-in is not fully configured",
  text:
    `Your token is missing the API audience "${CONVEX_AUDIENCE}". Ask the site's operator to ` +
    "authorize the web application for that API in Kinde, then sign in again.",
  links: [{ href: "/api/auth/logout", name: "Sign out" }],
});

/**
 * Replaces the sign-in library's error, which may reveal settings. The link to `/app` starts a new sign-in if one is
 * needed.
 */
export const unfinishedSignInPage = (status: number): PlainResponse =>
  noticePage({
    status,
    title: "Sign-in did not complete",
    text:
      "The sign-in had already ended, was started in another tab or was cancelled. If this keeps " +
      "happening, the site's operator can run npm run doctor to find the cause.",
    links: [{ href: "/app", name: "Go to your account" }],
  });

/** The response to a prefetch of the sign-out link. A browser would reuse a success or a redirect for the real visit. */
export const PREFETCH_REFUSED: PlainResponse = {
  status: 403,
  headers: { "cache-control": NO_STORE },
  text: null,
};
