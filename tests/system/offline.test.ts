import { expect, onTestFinished, test } from "vitest";
import { respondWithJson, startStandInServer } from "../lib/doctor/stand-in-server.ts";
import { parseScrape } from "../helpers/prometheus.ts";
import { type RunningStack, runStack, tempFolder } from "../helpers/running-stack.ts";
import { bearerCaller } from "../lib/emulators/kinde/calls.ts";
import { runScript } from "../scripts/run-script.ts";

const WAIT = { timeout: 60_000, interval: 500 };

/** Starts a stub for every external service, and records the requested paths. */
async function startExternalStub() {
  const paths = new Set<string>();
  const server = await startStandInServer((request, response) => {
    paths.add(request.url ?? "");
    respondWithJson(response, {}, 500);
  });
  onTestFinished(() => server.close());
  return { ...server, paths };
}

async function failedDelivery({ operator }: RunningStack, endpointId: string, type: string) {
  const deliveries = async () => {
    await operator("/ops/report", {});
    return (await operator(`/webhook-endpoints/${endpointId}/deliveries`)).json.deliveries;
  };
  await expect
    .poll(deliveries, WAIT)
    .toContainEqual(expect.objectContaining({ type, error: expect.any(String) }));
}

test(
  "--offline sends no webhook, alert, meter write, provider request or model call",
  { timeout: 300_000 },
  async () => {
    const outside = await startExternalStub();
    const env = {
      KINDE_ISSUER_URL: outside.url,
      KINDE_CLIENT_ID: "web",
      KINDE_CLIENT_SECRET: "a".repeat(40),
      KINDE_M2M_CLIENT_ID: "machine",
      KINDE_M2M_CLIENT_SECRET: "b".repeat(40),
      HOLDFAST_STRIPE_KEY: "sk_test_offline",
      HOLDFAST_STRIPE_URL: outside.url,
      HOLDFAST_ALERT_URL: `${outside.url}/alert`,
      HOLDFAST_ALERT_SECRET: `whsec_${"a".repeat(32)}`,
    };
    const exercise = async (flags: string[]) => {
      const dataDir = tempFolder();
      const stack = await runStack(dataDir, ["--api-only", ...flags], env);
      const { operator } = stack;
      const service = bearerCaller(`${stack.url}/api/v1`, (await operator("/service-keys", {})).json.secret);
      const { endpoint } = (await operator("/webhook-endpoints", { url: `${outside.url}/hook` })).json;
      await operator("/features/tokens", { stripeEventName: "tokens" }, "PUT");
      await operator(
        "/models/small",
        { protocol: "openai", baseUrl: `${outside.url}/v1`, maxOutputTokens: 10 },
        "PUT",
      );
      const { customer } = (
        await service("/customers/acme", { limits: { tokens: 10_000 }, stripeCustomerId: "cus_acme" }, "PUT")
      ).json;
      await service("/usage/events", { events: [{ customer: "acme", key: "a", units: 9_000 }] });
      await operator("/ops/report", {});
      await service("/customers/user", { kindeUserId: `kp_${"0".repeat(32)}` }, "PUT");
      const { secret } = (await operator(`/accounts/${customer.accountId}/keys`, { scopes: ["models:use"] }))
        .json;
      const prompt = { model: "small", messages: [{ role: "user", content: "Hi" }] };
      const answer = await bearerCaller(`${stack.url}/api/gateway/v1`, secret)("/chat/completions", prompt);
      await failedDelivery(stack, endpoint.id, "usage.threshold_reached");
      expect(parseScrape(await stack.scrape())).toMatchObject({ holdfast_reporting_failing_meters: 1 });
      await stack.stop();

      // A restore pauses the Stripe meter, which opens a review and sends an alert.
      const restored = await runStack(dataDir, ["--api-only", ...flags], {
        ...env,
        HOLDFAST_RESTORED_AT: new Date().toISOString(),
      });
      await failedDelivery(restored, endpoint.id, "review.opened");
      expect(parseScrape(await restored.scrape())).toMatchObject({
        'holdfast_deliveries_pending{endpoint="alert_url"}': 1,
      });
      await restored.stop();
      return answer;
    };

    expect((await exercise(["--offline"])).status).toBe(502);
    expect([...outside.paths]).toEqual([]);

    await exercise([]);
    expect([...outside.paths]).toEqual(
      expect.arrayContaining([
        "/hook",
        "/alert",
        "/oauth2/token",
        "/v1/billing/meter_events",
        "/v1/chat/completions",
      ]),
    );
  },
);

test("every kind of client reaches the stack's own processes and nothing else", async () => {
  const [peer, outside] = [await startExternalStub(), await startExternalStub()];
  const script = `
    import { once } from "node:events";
    import http from "node:http"; import https from "node:https"; import net from "node:net"; import tls from "node:tls";
    const port = ${outside.port};
    const failure = async (client) => (await once(client, "error"))[0].message;
    console.log(JSON.stringify([
      (await fetch("${peer.url}")).status,
      await fetch("${outside.url}").catch((error) => error.cause.message),
      await fetch("https://localhost:" + port).catch((error) => error.cause.message),
      await failure(http.get("${outside.url}")),
      await failure(https.get("https://127.0.0.1:" + port)),
      await failure(net.connect(port).end("text")),
      await failure(new net.Socket().connect(port, "127.0.0.1")),
      await failure(tls.connect(port, "127.0.0.1")),
    ]));`;
  const args = ["--import", "./scripts/stack/offline.mjs", "--input-type=module", "--eval", script];
  const { stdout, stderr } = await runScript(args, { HOLDFAST_OFFLINE_PEERS: `127.0.0.1:${peer.port}` });
  expect(stderr).toBe("");
  expect(JSON.parse(stdout)).toEqual([500, ...Array(7).fill(expect.stringContaining("--offline"))]);
  expect([...outside.paths]).toEqual([]);
});

test("--offline is refused with a Convex deployment, whose functions it cannot stop", async () => {
  const { url } = await startExternalStub();
  const args = ["scripts/start.ts", "--offline", "--data-dir", tempFolder()];
  expect(await runScript(args, { CONVEX_URL: url })).toMatchObject({
    status: 2,
    stderr: expect.stringContaining("unset CONVEX_URL"),
  });
});
