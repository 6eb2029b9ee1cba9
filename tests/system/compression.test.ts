// The proxies in deploy/, in front of a stand-in server whose responses the test ends.
import { readFileSync } from "node:fs";
import type { ServerResponse } from "node:http";
import { expect, onTestFinished, test } from "vitest";
import { freePort } from "../../scripts/stack/ports.ts";
import { hasCaddy, runCaddy } from "../helpers/caddy.ts";
import { hasNginx, runNginx } from "../helpers/nginx.ts";
import { startStandInServer } from "../lib/doctor/stand-in-server.ts";

/** Caddy compresses only responses of 512 bytes or more. */
const PIECE = `data: ${"word ".repeat(200)}\n\n`;
const RESPONSES = [
  ["/app", "text/html; charset=utf-8", "gzip"],
  ["/app?_rsc=1", "text/x-component", "gzip"],
  ["/_next/static/a.js", "application/javascript; charset=UTF-8", "gzip"],
  ["/_next/static/a.css", "text/css; charset=UTF-8", "gzip"],
  ["/api/gateway/v1/chat/completions", "text/event-stream", null],
  ["/api/model-jobs", "application/x-ndjson", null],
  ["/api/v1/usage/entries", "text/csv; charset=utf-8", null],
] as const;

const nginxWith = (file: string) => async (port: number, appPort: number) => {
  const site = readFileSync(file, "utf8")
    .replaceAll(/server [\d.]+:3000/g, `server 127.0.0.1:${appPort}`)
    .replace("listen 80", `listen 127.0.0.1:${await freePort()}`)
    .replace("listen 443 ssl", `listen 127.0.0.1:${port}`)
    .replaceAll(/ssl_certificate.*/g, "");
  expect(site).not.toMatch(/^\s*(?:server|listen) (?!\{|127\.0\.0\.1:)/m);
  runNginx(site);
};
const caddy = async (port: number, appPort: number) => void runCaddy(`http://127.0.0.1:${port}`, appPort);

test.for([
  ["nginx.conf", hasNginx, nginxWith("deploy/nginx.conf")],
  ["nginx-servers.conf", hasNginx, nginxWith("deploy/nginx-servers.conf")],
  ["Caddyfile", hasCaddy, caddy],
] as const)(
  "%s compresses pages and scripts, and passes a stream on piece by piece",
  async ([, isInstalled, start], { skip, signal }) => {
    skip(!isInstalled);
    let open: ServerResponse | undefined;
    const app = await startStandInServer(({ url }, response) => {
      const [, type, encoding] = RESPONSES.find(([path]) => path === url) ?? [];
      if (type === undefined) return void response.end();
      open = response.writeHead(200, { "content-type": type });
      if (encoding === null) open.write(PIECE);
      else open.end(`${PIECE}second last`);
    });
    onTestFinished(() => app.close());
    const port = await freePort();
    await start(port, app.port);
    const get = (path: string) => fetch(`http://127.0.0.1:${port}${path}`, { signal });
    await expect.poll(async () => (await get("/")).status, { timeout: 30_000 }).toBe(200);

    for (const [path, , encoding] of RESPONSES) {
      const response = await get(path);
      expect([path, response.headers.get("content-encoding")]).toEqual([path, encoding]);
      // A stream's next piece is sent only when the last has arrived, so a buffering proxy would hang.
      let text = "";
      for await (const chunk of response.body!.pipeThrough(new TextDecoderStream())) {
        text += chunk;
        if (encoding !== null) continue;
        if (text === PIECE) open!.write("second");
        if (text.endsWith("second")) open!.end(" last");
      }
      expect(text).toBe(`${PIECE}second last`);
    }
  },
);
