import { spawn } from "node:child_process";
import { once } from "node:events";
import { json } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { convexApi } from "../../lib/server/backend/convex-functions.ts";
import { openPricedProduct } from "../helpers/pricing.ts";
import { tempFolder } from "../helpers/running-stack.ts";
import { startStandInServer } from "../lib/doctor/stand-in-server.ts";

const PATIENT = { timeout: 30_000 };

async function startRedirects(backendUrl: string, spool: string) {
  const args = ["tests/features/links/redirect/redirect-process.ts", backendUrl, spool];
  const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "ignore"] });
  onTestFinished(() => void child.kill("SIGKILL"));
  const [line] = await once(child.stdout, "data");
  return { child, url: `http://127.0.0.1:${/\d+/.exec(String(line))![0]}` };
}

test(
  "two processes bill exactly 100 of 300 clicks, across a kill and a replay of the spool",
  { timeout: 120_000 },
  async () => {
    const plan = { limits: { clicks: 100 }, currency: "USD", prices: { clicks: "1" } };
    const { acme, backend, convex } = await openPricedProduct(plan, {}, { startMs: Date.now() });
    const codes = ["aaa", "bbb", "ccc", "ddd", "eee", "fff"];
    for (const code of codes) await acme("POST /links", { target: "https://example.com/", code });
    let lostResponses = 0;
    // Batches under /lossy commit, but get no response, so they stay in the spool.
    const relay = await startStandInServer((request, response) => {
      const [, route, , code] = request.url!.split("/");
      const result = code
        ? convex.query(convexApi.links.resolve, { code })
        : json(request).then((batch) => convex.mutation(convexApi.clicks.record, batch as never));
      result.then(
        (body) => (route === "lossy" && !code ? (lostResponses += 1) : response.end(JSON.stringify(body))),
        () => response.destroy(),
      );
    });
    onTestFinished(() => relay.close());
    const spool = tempFolder();
    const [killed, other] = await Promise.all([
      startRedirects(`${relay.url}/lossy`, spool),
      startRedirects(`${relay.url}/sound`, tempFolder()),
    ]);
    const visit = async ({ url }: { url: string }, code = "aaa") =>
      (await fetch(`${url}/${code}`, { redirect: "manual" })).status;
    await Promise.all(
      Array.from({ length: 300 }, (_, index) => visit(index % 12 < 6 ? killed : other, codes[index % 6])),
    );
    await expect.poll(() => lostResponses, PATIENT).toBeGreaterThan(0);
    killed.child.kill("SIGKILL");
    await once(killed.child, "exit");
    expect((await backend.readAll("entries")).length).toBeLessThan(300);

    const restarted = await startRedirects(`${relay.url}/sound`, spool);
    await expect.poll(async () => (await backend.readAll("entries")).length, PATIENT).toBe(300);
    expect(await acme("GET /usage/statement")).toMatchObject({ total: "100.00" });
    const links: { billedUnits: number }[] = (await acme("GET /links")).links;
    expect(links.reduce((sum, { billedUnits }) => sum + billedUnits, 0)).toBe(100);
    expect(await visit(restarted)).toBe(429);
  },
);
