// The web process of `npm start`: a Node HTTP server that answers the fast lane itself and hands the rest to Next.js.
// Runs as one file of JavaScript (support/serve-bundle.ts) and expects a production build. Ends when its stdin closes
// (exit-with-parent) and on SIGTERM or SIGINT.
import { createServer } from "node:http";
import next from "next";
import { parseTrustedProxies, proxyFaults } from "../lib/server/rate-limit/client-address.ts";
import { createFrontDoor, fastRoutes } from "../lib/server/http/fast-path.ts";
import { guardedPaths } from "../lib/server/rate-limit/guarded-paths.ts";
import { createWebServer } from "../lib/server/http/node-http.ts";
import { logLine } from "../lib/server/process-deps.ts";
import { processRedirects } from "../lib/server/redirect/deps.ts";
import { runServer } from "../lib/server/http/run-server.ts";
import { answerPolicy } from "../lib/server/http/content-security.ts";
import { securityHeaders } from "../lib/server/http/security-headers.ts";
import { CliError, parseOptions, runMain } from "./support/cli.mjs";
import { ROOT } from "./support/root.ts";

const OPTIONS = {
  hostname: { type: "string", default: "127.0.0.1", help: "address to bind" },
  port: { type: "integer", minimum: 1, maximum: 65_535, default: 3000, help: "port to bind" },
} as const;

/** Together shorter than the five seconds that the supervisor gives a part to end in. What is not written by then is in the spool. */
const ANSWERS_WAIT_MS = 2_000;
const FLUSH_WAIT_MS = 2_000;

await runMain("serve", async (argv) => {
  const { hostname, port } = parseOptions(OPTIONS, argv);
  const trustedProxies = parseTrustedProxies(process.env.HOLDFAST_TRUSTED_PROXIES);
  if (trustedProxies === null) {
    throw new CliError(
      proxyFaults(process.env)
        .map(({ message }) => message)
        .join("; "),
    );
  }
  // Next listens for upgrades on the server it is given. Nothing here upgrades: left out, an Upgrade header is
  // ignored as HTTP allows, where Next would close the connection (curl --http2 sends one).
  // Now and not at the first click: clicks of a process that was killed are written at the start.
  const redirects = processRedirects();
  const app = next({ dev: false, dir: ROOT, hostname, port, httpServer: createServer() });
  await app.prepare();
  const siteUrl = process.env.KINDE_SITE_URL;
  const headers = { ...securityHeaders, "Content-Security-Policy": answerPolicy({ isDevelopment: false }) };
  const handleRest = app.getRequestHandler();
  const server = createWebServer(
    createFrontDoor({
      routes: fastRoutes,
      siteUrl,
      headers,
      rest: handleRest,
      guardedRest: guardedPaths,
      trustedProxies,
    }),
    { siteUrl },
  );
  const stop = new AbortController();
  // Each time: the supervisor's may not be the only one, and a signal that nobody listens to cuts the answers off.
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => stop.abort());
  await runServer(server, {
    hostname,
    port,
    stop: stop.signal,
    answersWaitMs: ANSWERS_WAIT_MS,
    log: logLine,
  });
  await redirects.close(FLUSH_WAIT_MS);
  await app.close();
  return 0;
});
