// The web process of `npm start`: a Node HTTP server that handles the fast-path routes itself, and passes the rest to
// Next.js. It runs as a bundle (build/serve-bundle.ts) and needs a production build. It exits on SIGTERM or SIGINT, or
// when its stdin closes (exit-with-parent.mjs).
import { createServer } from "node:http";
import { backendPause } from "../lib/server/backend/pause.ts";
import { parseTrustedProxies, proxySettingsErrors } from "../lib/server/rate-limit/client-address.ts";
import { apiOnlyRoutes, createRequestListener, fastRoutes } from "../lib/server/http/fast-path.ts";
import { DRAIN_SECONDS_DEFAULT, sharedShutdownDrain } from "../lib/server/drain.ts";
import { sharedSettlementRetryQueue } from "../lib/server/gateway/settlements.ts";
import { guardedPaths } from "../lib/server/rate-limit/guarded-paths.ts";
import { createWebServer } from "../lib/server/http/node-http.ts";
import { setStackStatus, type StackStatus } from "../lib/server/observability/stack-status.ts";
import { logLine, processDeps } from "../lib/server/process-deps.ts";
import { sharedRedirectService } from "../lib/server/redirect/deps.ts";
import { createSyncRelay } from "../lib/server/http/sync-relay.ts";
import { runServer } from "../lib/server/http/run-server.ts";
import { defaultPolicy } from "../lib/server/http/content-security.ts";
import { securityHeaders } from "../lib/server/http/security-headers.ts";
import { standaloneRoutes } from "../lib/server/http/standalone-routes.ts";
import { isStandalone } from "../lib/server/site.ts";
import { disableHttp2 } from "../lib/shared/disable-http2.ts";
import { SECOND_MS } from "../lib/shared/durations.ts";
import { CliError, outliveReader, parseOptions, runMain } from "./support/cli.ts";
import { ROOT } from "./support/root.ts";

const OPTIONS = {
  hostname: { type: "string", default: "127.0.0.1", help: "address to listen on" },
  port: { type: "integer", minimum: 1, maximum: 65_535, default: 3000, help: "port to listen on" },
  "api-only": { type: "boolean", help: "serve the API and redirects without Next.js" },
  "drain-seconds": {
    type: "integer",
    minimum: 0,
    default: DRAIN_SECONDS_DEFAULT,
    help: "time for model calls to finish",
  },
} as const;

/**
 * The shutdown timeouts. After running model calls have ended, the server waits for open responses, and then for
 * pending writes. The supervisor's grace period covers both waits. Anything still unwritten stays in the spool.
 */
const RESPONSES_WAIT_MS = 2_000;
const FLUSH_WAIT_MS = 2_000;

await runMain("serve", async (argv) => {
  outliveReader();
  disableHttp2();
  const {
    hostname,
    port,
    "api-only": isApiOnly,
    "drain-seconds": drainSeconds,
  } = parseOptions(OPTIONS, argv);
  const trustedProxies = parseTrustedProxies(process.env.HOLDFAST_TRUSTED_PROXIES);
  if (trustedProxies === null) {
    throw new CliError(
      proxySettingsErrors(process.env)
        .map(({ message }) => message)
        .join("; "),
    );
  }
  process.on("message", (message: StackStatus | "pause" | "resume") => {
    if (message === "pause")
      void backendPause()
        .pause()
        .then(() => process.connected && process.send?.("paused"));
    else if (message === "resume") backendPause().resume();
    else setStackStatus(message);
  });
  // If the supervisor dies, stop waiting for running model calls. The engine stops too, so their jobs could not be
  // settled anyway.
  const orphaned = new AbortController();
  process.once("disconnect", () => orphaned.abort());
  process.channel?.unref();
  // Initialize now instead of at the first click, so that clicks left by a killed process are recorded at startup.
  const redirects = sharedRedirectService();
  sharedSettlementRetryQueue().watchFiles(processDeps());
  const next = isApiOnly ? undefined : (await import("next")).default;
  // Give Next.js an unused HTTP server. It closes the WebSocket upgrades that arrive on the server that it is given.
  const app = next?.({ dev: false, dir: ROOT, hostname, port, httpServer: createServer() });
  await app?.prepare();
  const { KINDE_SITE_URL: siteUrl, CONVEX_URL: engineUrl, HOLDFAST_SYNC_RELAY: relays } = process.env;
  const stop = new AbortController();
  const upgrades =
    relays === "1" && siteUrl && engineUrl
      ? createSyncRelay({ engineUrl, siteUrl, trustedProxies, stop: stop.signal })
      : undefined;
  const headers = { ...securityHeaders, "Content-Security-Policy": defaultPolicy({ isDevelopment: false }) };
  const pageRoutes = isStandalone(process.env) ? standaloneRoutes : fastRoutes;
  const server = createWebServer(
    createRequestListener({
      routes: isApiOnly ? apiOnlyRoutes : pageRoutes,
      siteUrl,
      headers,
      rest: app?.getRequestHandler(),
      guardedRest: guardedPaths,
      trustedProxies,
    }),
    { siteUrl, upgrades },
  );
  const drain = sharedShutdownDrain();
  const drainAndStop = async (): Promise<void> => {
    if (drain.isDraining) return;
    const calls = await drain.run(drainSeconds * SECOND_MS, orphaned.signal, () =>
      sharedSettlementRetryQueue().stopWaiting(),
    );
    if (calls > 0) logLine({ event: "model_calls_cut", calls, drainSeconds });
    stop.abort();
  };
  // Keep listening after the first signal. The supervisor may not be the only sender, and an unhandled signal would cut
  // responses off.
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => void drainAndStop());
  await runServer(server, {
    hostname,
    port,
    stop: stop.signal,
    responsesWaitMs: RESPONSES_WAIT_MS,
    log: logLine,
  });
  await Promise.all([redirects.close(FLUSH_WAIT_MS), drain.wait(FLUSH_WAIT_MS)]);
  await app?.close();
  // Exit explicitly, because job settlements that are still waiting for the database would keep the process alive. They
  // are saved to disk on exit.
  return process.exit(0);
});
