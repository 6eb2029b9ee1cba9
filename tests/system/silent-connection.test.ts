import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createSecureServer, type Http2ServerRequest, type Http2ServerResponse } from "node:http2";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { tempFolder } from "../helpers/running-stack.ts";
import { runScript } from "../scripts/run-script.ts";

const CERTIFICATE =
  "req -x509 -newkey rsa:2048 -nodes -days 1 -subj /CN=test -addext subjectAltName=IP:127.0.0.1 -keyout key.pem -out cert.pem";

type Handler = (request: Http2ServerRequest, response: Http2ServerResponse) => void;

/** Starts a server that prefers HTTP/2, as Caddy does. */
async function startServer(handle: Handler): Promise<Record<string, string>> {
  const folder = tempFolder();
  execFileSync("openssl", CERTIFICATE.split(" "), { cwd: folder, stdio: "pipe" });
  const [key, cert] = ["key.pem", "cert.pem"].map((name) => readFileSync(join(folder, name)));
  const server = createSecureServer({ key, cert, allowHTTP1: true }, handle);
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
  // Each connection goes silent after its first request.
  const usedPorts = new Set<number | undefined>();
  const env = await startServer(({ socket }, response) => {
    if (!usedPorts.has(socket.remotePort)) response.end('{"usedUnits":7}');
    usedPorts.add(socket.remotePort);
  });
  const { stdout } = await runScript(["--input-type=module", "-e", script], env);
  expect(stdout).toBe('{"usedUnits":7}\n'.repeat(3));
});

test("a timeout leaves a connection open while another response is arriving on it", async () => {
  let stream: Http2ServerResponse;
  const env = await startServer(({ url }, response) => {
    if (url === "/stream") (stream = response).write("a");
    else if (url === "/end") stream.end("c", () => response.end());
    else if (url === "/api/v1/jobs") stream.write("b");
    else response.end("{}");
  });
  const script = `import { Holdfast } from "./lib/sdk/index.ts";
    const baseUrl = process.env.SERVER_URL;
    const client = new Holdfast({ baseUrl, apiKey: "hf_test", retryForMs: 0, timeoutMs: 500 });
    await client.usage.get({ timeoutMs: 20_000 });
    const stream = await fetch(baseUrl + "/stream");
    const { reason } = await client.start({ units: 1 }).catch((error) => error);
    await fetch(baseUrl + "/end");
    console.log(reason, await stream.text());`;
  expect((await runScript(["--input-type=module", "-e", script], env)).stdout).toBe("ETIMEDOUT abc\n");
});

test("a timeout leaves a healthy connection open while another request is waiting on it", async () => {
  let waiting: Http2ServerResponse;
  const env = await startServer(({ url }, response) => {
    if (url === "/slow") waiting = response;
    else if (url === "/end") waiting.end("done", () => response.end());
    else if (url !== "/api/v1/jobs") response.end("{}");
  });
  const script = `import { Holdfast } from "./lib/sdk/index.ts";
    const baseUrl = process.env.SERVER_URL;
    const client = new Holdfast({ baseUrl, apiKey: "hf_test", retryForMs: 0, timeoutMs: 500 });
    await client.usage.get({ timeoutMs: 20_000 });
    const slow = fetch(baseUrl + "/slow").then((response) => response.text());
    const { reason } = await client.start({ units: 1 }).catch((error) => error);
    await fetch(baseUrl + "/end");
    console.log(reason, await slow);`;
  expect((await runScript(["--input-type=module", "-e", script], env)).stdout).toBe("ETIMEDOUT done\n");
});
