import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createSecureServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { tempFolder } from "../helpers/running-stack.ts";
import { runScript } from "../scripts/run-script.ts";

const CERTIFICATE =
  "req -x509 -newkey rsa:2048 -nodes -days 1 -subj /CN=test -addext subjectAltName=IP:127.0.0.1 -keyout key.pem -out cert.pem";

/** Starts a server that prefers HTTP/2, as Caddy does. Each connection goes silent after its first request. */
async function startServer(): Promise<Record<string, string>> {
  const folder = tempFolder();
  execFileSync("openssl", CERTIFICATE.split(" "), { cwd: folder, stdio: "pipe" });
  const [key, cert] = ["key.pem", "cert.pem"].map((name) => readFileSync(join(folder, name)));
  const usedPorts = new Set<number | undefined>();
  const server = createSecureServer({ key, cert, allowHTTP1: true }, ({ socket }, response) => {
    if (!usedPorts.has(socket.remotePort)) response.end('{"usedUnits":7}');
    usedPorts.add(socket.remotePort);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  return { SERVER_URL: `https://127.0.0.1:${port}`, NODE_EXTRA_CA_CERTS: join(folder, "cert.pem") };
}

test.each([
  [
    "the SDK",
    `import { Holdfast } from "./lib/sdk/index.ts";
    const client = new Holdfast({ baseUrl: process.env.SERVER_URL, apiKey: "hf_test", timeoutMs: 500 });
    const read = () => client.usage.get();`,
  ],
  [
    "a server process, whose clients of Stripe and Kinde use the global fetch",
    `import { disableHttp2 } from "./lib/shared/disable-http2.ts";
    disableHttp2();
    const read = (left = 10) =>
      fetch(process.env.SERVER_URL, { signal: AbortSignal.timeout(500) }).then(
        (response) => response.json(),
        (error) => (left > 0 ? read(left - 1) : Promise.reject(error)),
      );`,
  ],
])("after a timeout, the next attempt gets a new connection in %s", async (_name, setUp) => {
  const script = `${setUp}
    for (let count = 0; count < 3; count++) console.log(JSON.stringify(await read()));`;
  const env = await startServer();
  const { stdout } = await runScript(["--input-type=module", "-e", script], env);
  expect(stdout).toBe('{"usedUnits":7}\n'.repeat(3));
});
