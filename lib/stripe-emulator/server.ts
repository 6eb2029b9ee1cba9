import { createHmac, randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { readBoundedBody } from "../shared/read-body.ts";
import { STRIPE_KEY } from "./api.ts";
import { StripeEmulator } from "./emulator.ts";
import type { Event } from "./objects.ts";
import { answerPage } from "./pages.ts";

/** Holdfast's largest request, a schedule with 20 items, has a few KiB. */
const BODY_BYTES_MAX = 256 * 1024;
const DELIVERY_TIMEOUT_MS = 30_000;

export interface StripeServer {
  readonly stripe: StripeEmulator;
  /** Start Holdfast with these settings. */
  readonly env: Readonly<Record<`HOLDFAST_STRIPE_${"KEY" | "URL" | "WEBHOOK_SECRET"}`, string>>;
  /** Sends the events that Holdfast has not acknowledged, in order, and returns the statuses of its responses. */
  readonly deliver: (holdfastUrl: string) => Promise<number[]>;
  /** Sets what happens between a button of a page and its redirect, such as `deliver`. */
  readonly afterPageAction: (listener: () => Promise<unknown>) => void;
  readonly close: () => Promise<void>;
}

/** Serves an empty emulator's API and pages on a free loopback port. */
export async function serveStripe(nowMs: () => number = Date.now): Promise<StripeServer> {
  const stripe = new StripeEmulator(nowMs);
  const secret = `whsec_${randomBytes(24).toString("hex")}`;
  const acknowledged = new Set<Event>();
  let listener: (() => Promise<unknown>) | undefined;

  async function respond(request: IncomingMessage): Promise<Response> {
    const { method, url = "/", headers } = request;
    // The pages need no key, so other sites in the same browser must not reach them.
    if (`http://${headers.host}` !== origin || (headers.origin ?? origin) !== origin)
      return new Response(`The Stripe emulator accepts requests only at and from ${origin}`, { status: 403 });
    const bytes = await readBoundedBody(request, BODY_BYTES_MAX);
    if (typeof bytes === "string")
      return new Response(`The body is incomplete or over ${BODY_BYTES_MAX} bytes`, {
        status: 413,
        headers: { connection: "close" },
      });
    const body = method === "POST" ? bytes.toString() : undefined;
    if (url.startsWith("/v1/"))
      return await stripe.fetch(origin + url, { method, headers: headers as Record<string, string>, body });
    const response = answerPage(stripe, new URL(url, origin).pathname, body);
    if (response.status === 303) await listener?.();
    return response;
  }

  const server = createServer((request, outgoing) => {
    void respond(request)
      .catch((error: unknown) =>
        Response.json({ error: { type: "api_error", message: String(error) } }, { status: 500 }),
      )
      .then(async (response) =>
        outgoing.writeHead(response.status, Object.fromEntries(response.headers)).end(await response.text()),
      );
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  stripe.pageUrl = (kind, id) => `${origin}/${kind}/${id}`;
  return {
    stripe,
    env: {
      HOLDFAST_STRIPE_KEY: STRIPE_KEY,
      HOLDFAST_STRIPE_URL: origin,
      HOLDFAST_STRIPE_WEBHOOK_SECRET: secret,
    },
    async deliver(holdfastUrl) {
      stripe.catchUp();
      const statuses: number[] = [];
      for (const event of stripe.emitted.filter((each) => !acknowledged.has(each))) {
        const { ok, status } = await post(`${holdfastUrl}/api/webhooks/stripe`, event, secret);
        if (ok) acknowledged.add(event);
        statuses.push(status);
      }
      return statuses;
    },
    afterPageAction: (next) => void (listener = next),
    close: () => new Promise((resolve) => server.close(() => resolve()).closeAllConnections()),
  };
}

/** The signature has the real time, because that is what a receiver compares it with. */
async function post(url: string, event: Event, secret: string): Promise<Response> {
  const body = JSON.stringify(event);
  const time = Math.floor(Date.now() / 1000);
  const signature = createHmac("sha256", secret).update(`${time}.${body}`).digest("hex");
  const response = await fetch(url, {
    method: "POST",
    headers: { "content-type": "application/json", "stripe-signature": `t=${time},v1=${signature}` },
    body,
    redirect: "manual",
    signal: AbortSignal.timeout(DELIVERY_TIMEOUT_MS),
  });
  await response.arrayBuffer();
  return response;
}
