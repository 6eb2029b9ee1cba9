import { text } from "node:stream/consumers";
import { Stripe } from "stripe";
import { standIn } from "../doctor/stand-in-server.ts";
import { StripeEmulator } from "../../lib/stripe-emulator/emulator.ts";
import { STRIPE_KEY } from "../../lib/stripe-emulator/api.ts";

const SECRET = "whsec_served";

/** The emulator on loopback, for a Holdfast in other processes. Start that with `env`. */
export async function serveStripe() {
  const stripe = new StripeEmulator(Date.now);
  const server = await standIn((request, response) => {
    const { method, url, headers } = request;
    void text(request).then(async (body) => {
      const init = { method, headers: headers as Record<string, string>, body: body || undefined };
      const answer = await stripe.fetch(`http://stripe.test${url}`, init);
      response.writeHead(answer.status, { "content-type": "application/json" }).end(await answer.text());
    });
  });
  let sent = 0;
  return {
    stripe,
    close: () => server.close(),
    env: {
      HOLDFAST_STRIPE_KEY: STRIPE_KEY,
      HOLDFAST_STRIPE_URL: server.url,
      HOLDFAST_STRIPE_WEBHOOK_SECRET: SECRET,
    },
    /** Sends the new events, and returns the statuses of the responses. */
    deliver: (holdfastUrl: string) =>
      Promise.all(
        stripe.emitted.slice(sent, (sent = stripe.emitted.length)).map(async (event) => {
          const body = JSON.stringify(event);
          const headers = {
            "stripe-signature": Stripe.webhooks.generateTestHeaderString({ payload: body, secret: SECRET }),
          };
          return (await fetch(`${holdfastUrl}/api/webhooks/stripe`, { method: "POST", headers, body }))
            .status;
        }),
      ),
  };
}
