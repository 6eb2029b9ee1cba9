import { Code, Commands } from "./text.tsx";

/**
 * How to start a job with curl. Who runs this on their own machine has the operator key, and makes an account and its key
 * with it, by commands that run as they stand in the project folder; a customer of a real tenant makes a key on a screen.
 */
export function FirstCall({ origin, hasEmulator }: { origin: string; hasEmulator: boolean }) {
  return (
    <section aria-labelledby="first-call" className="flex max-w-3xl flex-col gap-4">
      <h2 id="first-call" className="text-xl font-semibold tracking-tight">
        Call the API
      </h2>
      {hasEmulator ? <OwnAccount origin={origin} /> : <OwnKey />}
      <Commands
        text={`curl -s ${origin}/api/v1/jobs \\
  -H "Authorization: Bearer SECRET" \\
  -H "Content-Type: application/json" \\
  -d '{"key": "my-first-job", "units": 1000}'`}
      />
      <p className="text-muted">
        Every route is described in{" "}
        {/* oxlint-disable-next-line nextjs/no-html-link-for-pages -- a document, not a page */}
        <a href="/api/v1/openapi.json" className="text-accent underline underline-offset-4">
          /api/v1/openapi.json
        </a>{" "}
        (OpenAPI 3.1).
      </p>
    </section>
  );
}

function OwnKey() {
  return (
    <p className="text-muted">
      Create a key under{" "}
      <a href="/app/keys" className="text-accent underline underline-offset-4">
        API keys
      </a>{" "}
      and use it in place of <Code>SECRET</Code>. This request starts a job that holds 1,000 tokens:
    </p>
  );
}

function OwnAccount({ origin }: { origin: string }) {
  return (
    <>
      <p className="text-muted">
        The first start writes the operator key to <Code>.holdfast/operator-key</Code>. Use it to create an
        account with a limit of 100,000 units:
      </p>
      <Commands
        text={`curl -s ${origin}/api/v1/accounts \\
  -H "Authorization: Bearer $(cat .holdfast/operator-key)" \\
  -H "Content-Type: application/json" \\
  -d '{"name": "First account", "limitUnits": 100000}'`}
      />
      <p className="text-muted">
        Create an API key, using the returned <Code>id</Code> as <Code>ACCOUNT_ID</Code>:
      </p>
      <Commands
        text={`curl -s ${origin}/api/v1/accounts/ACCOUNT_ID/keys \\
  -H "Authorization: Bearer $(cat .holdfast/operator-key)" \\
  -H "Content-Type: application/json" \\
  -d '{"name": "First key"}'`}
      />
      <p className="text-muted">
        Use the returned <Code>secret</Code> to start a job that holds 1,000 units:
      </p>
    </>
  );
}
