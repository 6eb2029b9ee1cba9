import type { Metadata } from "next";
import { NEEDED_FEATURES } from "../../../../lib/doctor/billing.ts";
import {
  DEPLOY,
  SET_OPERATOR_KEY_HASH,
  SET_SERVER_SECRETS,
  setVariable,
} from "../../../../lib/doctor/convex-commands.ts";
import { NEEDED_SCOPES } from "../../../../lib/doctor/machine.ts";
import { DEFAULT_ALLOWANCES } from "../../../../lib/inbox/allowance.ts";
import { HANDLED_TYPES } from "../../../../lib/inbox/read-event.ts";
import { OPERATOR_PERMISSION } from "../../../../lib/kinde/permissions.ts";
import { Code, Commands, List, Part, Terms, Text } from "../../text.tsx";
import { DocsHead } from "../docs-head.tsx";

export const metadata: Metadata = { title: "Going live" };

/**
 * What the crons of convex/crons.ts come to in 30 days without customers: each run, and each query and mutation in it, is
 * a call.
 */
const IDLE_CALLS_A_MONTH = "240,000";

const WEB_VARIABLES = [
  ["KINDE_ISSUER_URL", "the domain of the tenant: scheme and host, without a path"],
  [
    "KINDE_CLIENT_ID, KINDE_CLIENT_SECRET",
    "of the web application; the secret has 40 to 60 letters and digits",
  ],
  ["KINDE_SITE_URL", "where people reach the app, such as https://app.example.com"],
  ["KINDE_M2M_CLIENT_ID, KINDE_M2M_CLIENT_SECRET", "of the machine-to-machine application"],
  ["KINDE_API_AUDIENCE", "only with a custom domain: https://<tenant>.kinde.com/api"],
  ["CONVEX_URL", `the deployment that ${DEPLOY} names; read when a request comes, so one build serves any`],
  ["HOLDFAST_SERVER_SECRET", "64 hex digits; npm start makes one under .holdfast/server-secret"],
  [
    "HOLDFAST_SHORT_URL",
    "only when short links have an address of their own, such as https://go.example.com",
  ],
  [
    "HOLDFAST_TRUSTED_PROXIES",
    "how many proxies of yours stand in front; without it everybody behind one is one client, and a single one who fails too often keeps all others from signing in",
  ],
] as const;

const CONVEX_VARIABLES = [
  ["HOLDFAST_SERVER_SECRETS", "the server secret; two with a comma between them while it changes"],
  ["HOLDFAST_OPERATOR_KEY_HASH", "hex SHA-256 of the operator key"],
  ["KINDE_ISSUER_URL", "as for the web server, below"],
  ["KINDE_M2M_CLIENT_ID, KINDE_M2M_CLIENT_SECRET, KINDE_API_AUDIENCE", "as below"],
  ["KINDE_SITE_URL", "as below, for the addresses of short links"],
  ["HOLDFAST_SHORT_URL", "the base of short links, when it is not the site; the web server needs it too"],
  ["HOLDFAST_ALLOWANCES", "monthly credits of your plans, when they are not the built-in ones"],
  ["HOLDFAST_ALERT_URL, HOLDFAST_ALERT_SECRET", "where a person is told of reviews and dead letters"],
  [
    "HOLDFAST_WEBHOOK_SILENCE_HOURS",
    "hours without a webhook, although customers subscribe, after which a person is told; 72 without it",
  ],
] as const;

const CONVEX_COMMANDS = [
  "npx convex login",
  "npx convex init",
  setVariable("KINDE_ISSUER_URL", "https://<tenant>.kinde.com"),
  SET_SERVER_SECRETS,
  SET_OPERATOR_KEY_HASH,
  DEPLOY,
].join("\n");

const UPDATE = `git pull && npm ci\n${DEPLOY}`;

const TENANT_ALONE = "npm start -- --env-file .env.production --data-dir .holdfast-kinde";

const NGINX = `location / {
  proxy_pass http://127.0.0.1:3000;
  proxy_http_version 1.1;
  proxy_set_header Host $host;
  proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
  proxy_set_header X-Forwarded-Proto $scheme;
}
# and HOLDFAST_TRUSTED_PROXIES=1 for the web server`;

export default function GoingLivePage() {
  return (
    <>
      <DocsHead title="Going live">
        A Kinde tenant instead of the stand-in, and a Convex deployment instead of the local engine. People on
        other machines need both: their browsers talk to Convex directly, and the local engine answers this
        machine alone. With a tenant alone you can try the real sign-in here, in a data folder of its own: the
        tenant does not know the customers of the stand-in.
      </DocsHead>
      <Commands text={TENANT_ALONE} />
      <Part id="kinde" title="1. The Kinde tenant">
        <List>
          <li>
            An API with the audience <Code>convex</Code>, authorized for the web application.
          </li>
          <li>
            A web application with the callback <Code>{"<site>/api/auth/kinde_callback"}</Code> and the
            sign-out redirect <Code>{"<site>"}</Code>.
          </li>
          <li>
            The permission <Code>{OPERATOR_PERMISSION}</Code> for operators, given to them in the organization
            that they sign in to: the access token names no others. It counts from a person&apos;s next token.
          </li>
          <li>
            A machine-to-machine application, authorized for the Kinde Management API, with these scopes:{" "}
            {NEEDED_SCOPES.map((scope, index) => (
              <span key={scope}>
                {index > 0 && ", "}
                <Code>{scope}</Code>
              </span>
            ))}
            . With <Code>read:webhooks</Code> as well, the doctor can look at the webhook.
          </li>
          <li>
            A Stripe account, connected under Settings &gt; Environment &gt; Billing: before that no plan can
            be sold.
          </li>
          <li>
            On the same page, set the plan change and cancellation policies to{" "}
            <b>charge for unpaid metered usage</b>. By default Kinde forgives it, so a customer could cancel
            before the invoice and pay nothing for that usage. The doctor cannot check this setting.
          </li>
          <li>
            Published plans in a plan group for users, not organizations, with metered features whose keys are{" "}
            {NEEDED_FEATURES.map((key, index) => (
              <span key={key}>
                {index > 0 && " and "}
                <Code>{key}</Code>
              </span>
            ))}
            . Give the plans the keys{" "}
            {Object.keys(DEFAULT_ALLOWANCES.unitsByPlan).map((key, index) => (
              <span key={key}>
                {index > 0 && ", "}
                <Code>{key}</Code>
              </span>
            ))}
            . With other keys, set <Code>HOLDFAST_ALLOWANCES</Code>; names and prices on the plan screen are
            in <Code>app/app/plan/plans.ts</Code>. Their charges are monthly, without a yearly price to
            choose, and nothing is sold once for these two features: usage is counted and reported by the
            month, and a meter that starts again at other times would bill it wrongly. A new version of a plan
            keeps its key.
          </li>
          <li>
            A pricing table of that group, live and shown by default, so that people choose a plan when they
            sign up. Who has none is refused every job.
          </li>
          <li>
            Billing, switched on for users under Settings &gt; Environment &gt; Self-serve portal.{" "}
            <b>Change plan</b> leads there.
          </li>
        </List>
      </Part>
      <Part id="webhook" title="2. The webhook">
        <Text>
          An endpoint at <Code>{"<site>/api/webhooks/kinde"}</Code> for these events. Without it the hourly
          drift check is what notices a change of plan.
        </Text>
        <ul className="grid max-w-2xl gap-x-6 gap-y-1 font-mono text-sm sm:grid-cols-2">
          {HANDLED_TYPES.map((type) => (
            <li key={type}>{type}</li>
          ))}
        </ul>
      </Part>
      <Part id="convex" title="3. The Convex deployment">
        <Text>
          Run <Code>npm start</Code> once before: it makes the two secrets that these commands read, under{" "}
          <Code>.holdfast</Code>. If the site will run on another machine, copy <Code>server-secret</Code> and{" "}
          <Code>operator-key</Code> into that folder there, on a disk that lasts. The commands are for a
          deployment that is new: a second server uses the secrets of the first.
        </Text>
        <Commands text={CONVEX_COMMANDS} />
        <Text>
          <Code>init</Code> makes a project with a dev deployment, which stays empty; <Code>--prod</Code> and{" "}
          <Code>deploy</Code> mean the production deployment. A deploy is refused until that one has{" "}
          <Code>KINDE_ISSUER_URL</Code>. In CI a production deploy key in <Code>CONVEX_DEPLOY_KEY</Code>{" "}
          stands for the first two commands.
        </Text>
        <Text>Variables of the deployment, each set the same way:</Text>
        <Terms terms={CONVEX_VARIABLES} />
        <Text>
          Idle, a deployment makes about {IDLE_CALLS_A_MONTH} function calls a month. Convex&apos;s free plan
          has 1,000,000.
        </Text>
      </Part>
      <Part id="web" title="4. The web server">
        <Text>
          Variables of the process. A missing or malformed one ends the start with one line that names it;{" "}
          <Code>.env.example</Code> says more about each.
        </Text>
        <Terms terms={WEB_VARIABLES} />
        <Text>
          The server speaks HTTP on 127.0.0.1:3000. Put a proxy with a certificate in front that passes on the
          host as it came, and says how:
        </Text>
        <Commands text={NGINX} />
      </Part>
      <Part id="doctor" title="5. The doctor">
        <Text>
          It asks each part in the order in which one needs the other, and says what is wrong and where it is
          changed: a secret of the wrong form, another issuer, a missing audience or scope, a host that cannot
          be reached, a webhook that is switched off, plans without the features. Its step <Code>site</Code>{" "}
          fails until the server runs: start it then, and run the doctor again.
        </Text>
        <Commands
          text={"npm run doctor -- --env-file .env.production\nnpm start -- --env-file .env.production"}
        />
      </Part>
      <Part id="update" title="Updating">
        <Text>
          <Code>npm start</Code> builds the web app anew and pushes nothing to a Convex deployment. Run these,
          and start the server again at once: its old code meets the new functions in between.
        </Text>
        <Commands text={UPDATE} />
      </Part>
      <Part id="size" title="What a screen weighs">
        <Text>
          Every customer screen needs less than 250 KB of JavaScript, compressed; a browser test measures each
          and fails above. The largest are the jobs screen and a link with its chart, at about 235 KB.
        </Text>
      </Part>
    </>
  );
}
