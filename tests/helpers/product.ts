import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { Webhook } from "standardwebhooks";
import { expect, onTestFinished, vi } from "vitest";
import { PROBLEM } from "../../lib/server/api/openapi-problems.ts";
import { PROBLEM_SCHEMAS, problemSchemaName } from "../../lib/server/api/problem-schemas.ts";
import { handleApi, routes } from "../../lib/server/api/router.ts";
import { startServer } from "../../lib/local-convex/server.ts";
import { hashApiKey } from "../../lib/server/auth/api-keys.ts";
import { readSessionToken } from "../../lib/server/auth/session-token.ts";
import { createConvexGateway } from "../../lib/server/backend/convex.ts";
import { batchGateCalls } from "../../lib/server/backend/gate-batches.ts";
import type { ServerDeps } from "../../lib/server/deps.ts";
import type { PlainRequest } from "../../lib/server/http/messages.ts";
import { must } from "../../lib/shared/assert.ts";
import { BACKEND_ENV, SERVER_SECRET } from "./backend.ts";
import { combinedFunctionsDir } from "./functions-folder.ts";
import { localBackend, type LocalBackendOptions, START_MS } from "./local-backend.ts";
import { initializedTemplate } from "./templates.ts";

export const PRODUCT_OPERATOR_KEY = `hf_op_${"o".repeat(43)}`;

const SHARED_PROBLEM_FIELDS = Object.keys(PROBLEM.properties);

interface ProductOptions extends Partial<LocalBackendOptions> {
  /** The service key that is stored in `template`, if an earlier product created the template. */
  secret?: string;
}

/**
 * Starts the real HTTP handlers on the real functions, with a service key. Every response is checked against its
 * schema, and must have no other field.
 */
export async function openProduct(
  { env = {}, secret: savedSecret, ...options }: ProductOptions = {},
  elapsedMs = (): number => 0,
) {
  const backend = await localBackend({
    functionsDir: combinedFunctionsDir(),
    env: { ...BACKEND_ENV, HOLDFAST_OPERATOR_KEY_HASH: hashApiKey(PRODUCT_OPERATOR_KEY), ...env },
    ...options,
    template: options.template ?? (await initializedTemplate(options.startMs ?? START_MS, options.dataFile)),
  });
  await backend.engine.settled();
  const server = await startServer(backend.engine, { host: "127.0.0.1", port: 0, adminKey: "a".repeat(40) });
  onTestFinished(async () => {
    await server.close();
    await backend.close();
  });
  const gateway = createConvexGateway({
    url: `http://127.0.0.1:${server.port}`,
    serverSecret: SERVER_SECRET,
    callTimeoutMs: 30_000,
  });
  const convex = batchGateCalls(gateway, () => 0);
  const deps: ServerDeps = {
    convex,
    serverSecret: SERVER_SECRET,
    readSessionToken,
    nowMs: () => backend.nowMs(),
    sleep,
    random: () => 0.5,
    elapsedMs,
    onResponse: () => undefined,
    newId: () => "id",
    log: (event) => console.error(event),
  };

  const client =
    (key: string, customer?: string) =>
    async (line: string, body?: unknown, moreHeaders: object = {}) => {
      const [method, path] = line.split(" ");
      const headers = {
        authorization: `Bearer ${key}`,
        "content-type": body instanceof Buffer ? "text/csv" : "application/json",
        ...moreHeaders,
        ...(customer === undefined ? {} : { "holdfast-customer": customer }),
      };
      let operationId = "";
      const request = plainRequest(method!, `http://localhost/api/v1${path}`, headers, body);
      const response = await handleApi(request, {
        ...deps,
        onResponse: ({ operation }) => void (operationId = operation),
      });
      const [type, content] =
        response instanceof Response
          ? [response.headers.get("content-type"), await response.text()]
          : [new Headers(response.headers).get("content-type"), response.text ?? ""];
      if (!type?.includes("json")) return { text: content };
      const json = JSON.parse(content);
      const schema =
        response.status < 300
          ? routes.find((route) => route.operationId === operationId)?.responses[response.status]?.schema
          : PROBLEM_SCHEMAS[problemSchemaName(json.code)];
      // Parsing drops the fields that the schema lacks.
      const documented = must(schema, `${line} has no schema for ${response.status}`).parse(json);
      const shared = response.status < 300 ? [] : SHARED_PROBLEM_FIELDS;
      const extra = extraFields(json, documented).filter((path) => !shared.includes(path));
      if (extra.length > 0) throw new Error(`${line} returned ${extra.join(", ")}, which OpenAPI lacks`);
      return { ...json, status: response.status };
    };

  const operator = client(PRODUCT_OPERATOR_KEY);
  const secret: string = savedSecret ?? (await operator("POST /service-keys")).secret;
  const service = client(secret);
  if (savedSecret === undefined) await operator("PUT /features/images", { name: "Images" });
  return {
    backend,
    convex,
    deps,
    client,
    operator,
    service,
    secret,
    /** Creates a customer, and returns a client that acts for that customer with the service key. */
    customer: async (id: string, fields: object) => {
      const saved = await service(`PUT /customers/${encodeURIComponent(id)}`, fields);
      expect(saved).toMatchObject({ created: true });
      return Object.assign(client(secret, id), { accountId: saved.customer.accountId as string });
    },
    /** Creates an API key for the customer, and returns a client that uses it. */
    ownKey: async ({ accountId }: { accountId: string }) => {
      return client((await operator(`POST /accounts/${accountId}/keys`)).secret);
    },
  };
}

/** Returns the paths that `value` has and `documented` lacks. */
function extraFields(value: unknown, documented: unknown): string[] {
  if (typeof value !== "object" || value === null || value === documented) return [];
  return Object.entries(value).flatMap(([key, child]) =>
    Object.hasOwn(documented as object, key)
      ? extraFields(child, (documented as Record<string, unknown>)[key]).map((path) => `${key}.${path}`)
      : [key],
  );
}

/**
 * Builds a request as the web server passes it to handlers. A fetch `Request` is avoided because creating one, with its
 * body stream, would take as long as running the handler.
 */
function plainRequest(
  method: string,
  url: string,
  headers: Record<string, string>,
  body: unknown,
): PlainRequest {
  async function* chunks() {
    yield body instanceof Buffer ? body : Buffer.from(JSON.stringify(body));
  }
  return {
    method,
    url: new URL(url).href,
    headers: new Headers(headers),
    body: body === undefined ? null : chunks(),
  };
}

export const resultStatuses = ({ results }: { results: { status: string }[] }) =>
  results.map(({ status }) => status);

/** Starts a webhook receiver on loopback. */
export async function openReceiver(port = 0) {
  const requests: { body: string; headers: Record<string, string> }[] = [];
  const state = { status: 200, headers: {}, body: "" };
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      requests.push({ body, headers: request.headers as Record<string, string> });
      response.writeHead(state.status, state.headers).end(state.body);
    });
  });
  await new Promise<void>((resolve, reject) =>
    server.once("error", reject).listen(port, "127.0.0.1", resolve),
  );
  onTestFinished(() => {
    server.close().closeAllConnections();
  });
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/hook`,
    state,
    requests,
    /** Returns the events so far, verified with the official library at the time on the sender's clock. */
    events: (secret: string) =>
      requests.map(({ body, headers }) => {
        const now = vi.spyOn(Date, "now").mockReturnValue(Number(headers["webhook-timestamp"]) * 1000);
        try {
          return new Webhook(secret).verify(body, headers) as { type: string; data: Record<string, unknown> };
        } finally {
          now.mockRestore();
        }
      }),
  };
}
