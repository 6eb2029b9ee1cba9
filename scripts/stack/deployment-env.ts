// Divides an installation's variables between a Convex deployment and a host that runs only Next.js.
import { DEPLOYMENT_VARIABLES, type Environment } from "../../lib/doctor/variables.ts";
import { hashApiKey } from "../../lib/server/auth/api-keys.ts";
import type { KindeStack } from "./kinde.ts";
import type { CallerSecrets } from "./secrets.ts";

/** The variables that a host's build or web server reads. Others, such as Stripe's key, must not reach the host. */
const HOST_VARIABLES = [
  /^CONVEX_(?:URL|DEPLOY_KEY)$/,
  /^KINDE_(?:SITE_URL|ISSUER_URL|CLIENT_ID|CLIENT_SECRET|AUDIENCE|POST_LOG\w+)$/,
  /^HOLDFAST_(?:STANDALONE|TRUSTED_PROXIES|LOG_REQUESTS|SPOOL_DIR)$/,
  /^HOLDFAST_(?:CURRENCY|CUSTOMER_TYPE|KINDE_PLANS|STRIPE_WEBHOOK_SECRET)$/,
  /^HOLDFAST_(?:SHORT_URL|ALLOW_CLICK_LOSS|CLIENT_CLICKS_PER_HOUR|CLICK_EXEMPT_ADDRESSES|COUNTRY_HEADER)$/,
  /^HOLDFAST_(?:MODEL(?:_URL|_KEY)?|UPSTREAM_\w+_(?:URL|KEY)|GATEWAY_\w+)$/,
];

export function convexVariables(env: Environment, secrets: CallerSecrets, kinde: KindeStack): Environment {
  return {
    HOLDFAST_SERVER_SECRETS: secrets.serverSecret,
    HOLDFAST_OPERATOR_KEY_HASH: hashApiKey(secrets.operatorKey),
    // The doctor compares this value with the server's as it is written.
    HOLDFAST_SHORT_URL: env["HOLDFAST_SHORT_URL"] || kinde.shortUrl,
    ...Object.fromEntries(DEPLOYMENT_VARIABLES.map((name) => [name, env[name]])),
    ...kinde.functionsEnv,
  };
}

export function hostVariables(env: Environment, secrets: CallerSecrets): Environment {
  return {
    ...Object.fromEntries(
      Object.entries(env).filter(([name]) => HOST_VARIABLES.some((each) => each.test(name))),
    ),
    CONVEX_URL: env["CONVEX_URL"]?.replace(/\/+$/, ""),
    HOLDFAST_SERVER_SECRET: secrets.serverSecret,
    // With the hash, operators get metrics while Convex is down.
    HOLDFAST_OPERATOR_KEY_HASH: hashApiKey(secrets.operatorKey),
    // Such a host has a proxy of its own.
    HOLDFAST_TRUSTED_PROXIES: env["HOLDFAST_TRUSTED_PROXIES"] || "1",
  };
}
