/** A minimal browser that follows redirects and keeps cookies, which is enough to sign in over HTTP. */

export interface Visit {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
  /** The final URL, after any redirects. */
  readonly url: string;
}

/** The maximum number of redirects to follow. It stops a redirect loop, and no sign-in needs this many. */
const REDIRECTS_MAX = 15;

export class Browser {
  /** Cookie jars by host and port, because every part of the stack runs on the same machine. */
  readonly #jars = new Map<string, Map<string, string>>();
  /** Every Set-Cookie header received, in order. */
  readonly cookieLines: string[] = [];

  /** Returns the cookies that a request to `url` would carry. */
  cookiesOf(url: string): ReadonlyMap<string, string> {
    return this.#jars.get(new URL(url).host) ?? new Map();
  }

  /** Sends one request, without following redirects. */
  async request(url: string, init: RequestInit = {}): Promise<Visit> {
    const headers = new Headers(init.headers);
    const cookies = [...this.cookiesOf(url)].map(([name, value]) => `${name}=${value}`);
    if (cookies.length > 0) headers.set("cookie", cookies.join("; "));
    // The default mode marks a script's request, which gets 401 instead of the sign-in page.
    const response = await fetch(url, { ...init, headers, mode: "same-origin", redirect: "manual" });
    this.#keep(url, response.headers.getSetCookie());
    return { status: response.status, headers: response.headers, text: await response.text(), url };
  }

  /** Sends a request and follows its redirects. */
  async visit(url: string, init: RequestInit = {}): Promise<Visit> {
    let answer = await this.request(url, init);
    for (let count = 0; count < REDIRECTS_MAX; count += 1) {
      const location = answer.headers.get("location");
      if (answer.status < 300 || answer.status > 399 || location === null) return answer;
      answer = await this.request(new URL(location, answer.url).href);
    }
    throw new Error(`too many redirects: ${answer.url}`);
  }

  #keep(url: string, lines: readonly string[]): void {
    const { host } = new URL(url);
    const jar = this.#jars.get(host) ?? new Map<string, string>();
    this.#jars.set(host, jar);
    for (const line of lines) {
      this.cookieLines.push(line);
      const [pair = ""] = line.split(";");
      const at = pair.indexOf("=");
      const [name, value] = [pair.slice(0, at).trim(), pair.slice(at + 1)];
      if (value === "" || /max-age=0|expires=thu, 01 jan 1970/i.test(line)) jar.delete(name);
      else jar.set(name, value);
    }
  }
}

/** Signs up a new user on the emulator's page, and follows the redirects to `target` on the site. */
export function signUpOverHttp(
  siteUrl: string,
  person: { readonly email: string; readonly isOperator?: boolean },
  target = "/app",
): Promise<Browser> {
  const form = new URLSearchParams({ given_name: "Ada", family_name: "Test", email: person.email });
  if (person.isOperator === true) form.set("operator", "on");
  return submitSignIn(siteUrl, form, target);
}

/** Signs an existing user in, in a new browser. */
export const signInOverHttp = (siteUrl: string, userId: string): Promise<Browser> =>
  submitSignIn(siteUrl, new URLSearchParams({ user: userId }), "/app");

async function submitSignIn(siteUrl: string, form: URLSearchParams, target: string): Promise<Browser> {
  const browser = new Browser();
  const page = await browser.visit(`${siteUrl}${target}`);
  const action = /action="([^"]+)"/.exec(page.text)?.[1]?.replaceAll("&#38;", "&").replaceAll("&amp;", "&");
  if (action === undefined) throw new Error(`no sign-in page: ${page.status} ${page.url}`);
  const origin = new URL(page.url).origin;
  const done = await browser.visit(new URL(action, page.url).href, {
    method: "POST",
    body: form,
    headers: { origin },
  });
  if (!done.url.startsWith(siteUrl)) throw new Error(`the sign-in ended at ${done.url} with ${done.status}`);
  return browser;
}
