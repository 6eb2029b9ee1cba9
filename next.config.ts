import type { NextConfig } from "next";
import { answerPolicy } from "./lib/server/http/content-security.ts";
import { securityHeaders } from "./lib/server/http/security-headers.ts";
import { SMALL_BODY_BYTES_MAX } from "./lib/server/http/small-body.ts";

const isDevelopment = process.env.NODE_ENV === "development";
const everywhere = entriesOf(securityHeaders);
const answers = entriesOf({ "Content-Security-Policy": answerPolicy({ isDevelopment }) });

const config: NextConfig = {
  poweredByHeader: false,
  // The API answers in small JSON bodies on one machine; a proxy in front compresses better than this process does.
  compress: false,
  // `npm run types` checks the same files, and the build would spend a third of its time repeating that.
  typescript: { ignoreBuildErrors: true },
  // Its optional native module must stay unresolved, which a bundler does not guarantee.
  serverExternalPackages: ["ws"],
  // A tree above this one may hold another lockfile; the root is this folder whatever is around it.
  turbopack: { root: import.meta.dirname },
  outputFileTracingRoot: import.meta.dirname,
  // Next keeps the body of whatever passes proxy.ts, 10 MB of it unless told otherwise, also for a page that takes none.
  experimental: { proxyClientMaxBodySize: SMALL_BODY_BYTES_MAX },
  redirects: () =>
    Promise.resolve([
      { source: "/docs/going-live", destination: "/docs/deployment", permanent: true },
      { source: "/docs/how-we-know", destination: "/docs/benchmarks", permanent: true },
    ]),
  rewrites: () => Promise.resolve([{ source: "/docs/:name.md", destination: "/docs/:name/markdown" }]),
  // eslint-disable-next-line require-await -- the type asks for a promise
  headers: async () => [
    { source: "/:path*", headers: everywhere },
    // proxy.ts writes a policy with a nonce for every page; two would both have to be met.
    { source: "/((?:_next|api)/.*)", headers: answers },
    { source: "/((?!app$|ops$|docs$)[^/]+)", headers: answers },
  ],
};

function entriesOf(headers: Readonly<Record<string, string>>): { key: string; value: string }[] {
  return Object.entries(headers).map(([key, value]) => ({ key, value }));
}

export default config;
