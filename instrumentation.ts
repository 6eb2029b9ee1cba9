/** Runs once when the web server starts, on every host. Modules that need Node are imported only in the Node runtime. */
export async function register(): Promise<void> {
  if (process.env["NEXT_RUNTIME"] === "nodejs") {
    await import("./lib/shared/require-node.mjs");
    await import("./lib/server/auth/sign-in-environment.ts");
    const { disableHttp2 } = await import("./lib/shared/disable-http2.ts");
    disableHttp2();
    const { exitOnInvalidSettings } = await import("./lib/server/start-check.ts");
    exitOnInvalidSettings(process);
    if (!process.env["HOLDFAST_SPOOL_DIR"]) return;
    const { sharedSettlementRetryQueue } = await import("./lib/server/gateway/settlements.ts");
    const { processDeps } = await import("./lib/server/process-deps.ts");
    sharedSettlementRetryQueue().watchFiles(processDeps());
  }
}
