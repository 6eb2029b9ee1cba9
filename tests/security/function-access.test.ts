import { afterAll, beforeAll, describe, expect, test } from "vitest";

import { OPERATOR_PERMISSION } from "../../lib/shared/operator-token.ts";
import { canonicalPath } from "../../lib/local-convex/modules.ts";
import { signOperatorToken } from "../../lib/server/auth/operator-token.ts";
import { SERVER_SECRET } from "../helpers/backend.ts";
import { openSession } from "../helpers/signed-in.ts";
import {
  connectMessage,
  querySetMessage,
  connectAndSubscribe,
  openWireClient,
} from "../helpers/sync-wire.ts";
import { argumentsFor, type CallerKind, listFunctions, type PublicFunction } from "./function-list.ts";
import {
  createCustomer,
  createServiceCredentials,
  type Customer,
  openSecurityTestBackend,
  OPERATOR_KEYS,
  type SecurityTestBackend,
} from "./world.ts";

/** Checks which callers each function admits. The functions come from the deployed list, so every one is tested. */
const { publicFunctions, internalFunctions } = await listFunctions();

const { keyHash: OPERATOR_KEY_HASH } = OPERATOR_KEYS;

let world: SecurityTestBackend;
let customer: Customer;
let operatorToken: string;
let serviceKeys: object;
beforeAll(async () => {
  world = await openSecurityTestBackend();
  customer = await createCustomer(world);
  serviceKeys = (await createServiceCredentials(world)).keys;
  sessionIds.set(customer.token, customer.sessionId);
  operatorToken = await signIn("kp_operator", { permissions: [OPERATOR_PERMISSION] });
});
afterAll(() => world.close());

/** The session that `refusalOf` sends with a token, as the token's browser would. */
const sessionIds = new Map<string | undefined, string>();

async function signIn(sub: string, claims: object): Promise<string> {
  const token = await world.issuer.sign({ sub, ...claims });
  sessionIds.set(token, await openSession(world.backend, sub));
  return token;
}

const VALUES: Readonly<Record<string, string>> = { groupBy: "day", amount: "1", currency: "USD" };

/** Builds arguments that only need to pass validation, because every caller should be rejected before they are used. */
const argumentsOf = (fn: PublicFunction) =>
  argumentsFor(fn, (name, isOptional) =>
    isOptional || name === "cursor" ? undefined : (customer.ids[name] ?? VALUES[name] ?? "x"),
  );

const functionsFor = (...doors: CallerKind[]) =>
  publicFunctions.filter(({ callerKind }) => doors.includes(callerKind)).map((fn) => [fn.path, fn] as const);

async function refusalOf(fn: PublicFunction, more: object, token?: string): Promise<string> {
  const session = fn.args.value["sessionId"]?.optional && { sessionId: sessionIds.get(token) };
  const { body, text } = await world.call(
    fn.kind,
    fn.path,
    { ...argumentsOf(fn), ...session, ...more },
    token,
  );
  if (body.status === "success") return `let in: ${text}`;
  return body.errorData?.code ?? body.code ?? text;
}

const WRONG_SECRETS = [
  "",
  "c".repeat(64),
  SERVER_SECRET.slice(1),
  `${SERVER_SECRET} `,
  `${SERVER_SECRET}\u0000`,
];

describe("server-only functions", () => {
  test.each(functionsFor("server"))("%s", async (_path, fn) => {
    for (const token of [undefined, customer.token, operatorToken]) {
      expect(await refusalOf(fn, {}, token)).toContain("ArgumentValidationError");
      for (const serverSecret of WRONG_SECRETS) {
        expect(await refusalOf(fn, { serverSecret }, token)).toBe("server_refused");
      }
    }
    // The same arguments pass with the secret, which shows that they were valid.
    const answer = await refusalOf(fn, { serverSecret: SERVER_SECRET });
    expect(answer).not.toBe("server_refused");
    expect(answer).not.toContain("ArgumentValidationError");
  });
});

describe("account functions", () => {
  test.each(functionsFor("account"))("%s", async (_path, fn) => {
    const { keyHash } = customer.keys;
    expect(await refusalOf(fn, {})).toBe("unauthorized");
    expect(await refusalOf(fn, { keyHash })).toBe("server_refused");
    expect(await refusalOf(fn, { serverSecret: SERVER_SECRET })).toBe("unauthorized");
    for (const serverSecret of WRONG_SECRETS) {
      expect(await refusalOf(fn, { serverSecret, keyHash })).toBe("server_refused");
      expect(await refusalOf(fn, { serverSecret, keyHash }, customer.token)).toBe("server_refused");
    }
    for (const other of [OPERATOR_KEY_HASH, "f".repeat(64), "", customer.secret]) {
      expect(await refusalOf(fn, { serverSecret: SERVER_SECRET, keyHash: other })).toBe("unauthorized");
    }
    expect(await refusalOf(fn, { asAccount: customer.accountId }, customer.token)).toBe("server_refused");
    expect(await refusalOf(fn, { onBehalfOf: "other" }, customer.token)).toBe("forbidden");
    expect(await refusalOf(fn, { ...customer.keys, onBehalfOf: "other" })).toBe("forbidden");
    // A signed-in operator without an account gets no account's rows either.
    expect(await refusalOf(fn, {}, operatorToken)).toBe("no_account");
  });
});

describe("service functions", () => {
  test.each(functionsFor("service"))("%s", async (_path, fn) => {
    for (const token of [undefined, customer.token, operatorToken])
      expect(await refusalOf(fn, {}, token)).toBe("unauthorized");
    for (const keys of [customer.keys, OPERATOR_KEYS]) expect(await refusalOf(fn, keys)).toBe("forbidden");
    expect(await refusalOf(fn, { ...serviceKeys, serverSecret: "wrong" })).toBe("server_refused");
    expect(await refusalOf(fn, serviceKeys)).toMatch(/^let in|^not_found$|^invalid$/);
  });
});

test.each(functionsFor("operatorOrService"))(
  "%s accepts only an operator or a service key",
  async (_path, fn) => {
    expect(await refusalOf(fn, {})).toBe("unauthorized");
    expect([await refusalOf(fn, {}, customer.token), await refusalOf(fn, customer.keys)]).toEqual([
      "forbidden",
      "forbidden",
    ]);
    expect(await refusalOf(fn, { ...serviceKeys, serverSecret: "wrong" })).toBe("server_refused");
    // Create a local account for `statements:adjust`. The statements of `customer` cannot be adjusted, because Kinde
    // bills that customer.
    const { account } = await world.inside.mutation<{ account: { id: string } }>("accounts:create", {
      ...OPERATOR_KEYS,
      name: "local",
    });
    const target = fn.path === "statements:adjust" ? { accountId: account.id } : {};
    for (const keys of [serviceKeys, OPERATOR_KEYS])
      expect(await refusalOf(fn, { ...keys, ...target })).toMatch(/^let in|^not_found$/);
  },
);

describe("operator functions", () => {
  const notQuite: [claims: string, permissions: unknown][] = [
    ["none", undefined],
    ["an empty list", []],
    ["the permission as a string", OPERATOR_PERMISSION],
    ["a longer permission", [`${OPERATOR_PERMISSION}:x`]],
    ["another case", [OPERATOR_PERMISSION.toUpperCase()]],
    ["a nested list", [[OPERATOR_PERMISSION]]],
    ["an array-like object", { 0: OPERATOR_PERMISSION, length: 1 }],
  ];

  test.each(functionsFor("operator"))("%s", async (_path, fn) => {
    expect(await refusalOf(fn, {})).toBe("unauthorized");
    expect(await refusalOf(fn, {}, customer.token)).toBe("forbidden");
    expect(await refusalOf(fn, customer.keys)).toBe("forbidden");
    expect(await refusalOf(fn, serviceKeys)).toBe("forbidden");
    expect(await refusalOf(fn, { keyHash: OPERATOR_KEY_HASH })).toBe("server_refused");
    for (const serverSecret of WRONG_SECRETS) {
      expect(await refusalOf(fn, { serverSecret, keyHash: OPERATOR_KEY_HASH }, operatorToken)).toBe(
        "server_refused",
      );
    }
    for (const keyHash of ["", "0", OPERATOR_KEY_HASH.toUpperCase(), `${OPERATOR_KEY_HASH}0`]) {
      expect(await refusalOf(fn, { serverSecret: SERVER_SECRET, keyHash })).toBe("forbidden");
    }
    for (const token of tokens) expect(await refusalOf(fn, {}, token)).toBe("forbidden");
  });

  let tokens: string[];
  beforeAll(async () => {
    tokens = await Promise.all(notQuite.map(([, permissions]) => signIn("kp_almost", { permissions })));
  });

  test("the operator permission is accepted in the token's permissions claim, and in no other claim", async () => {
    const health = publicFunctions.find(({ path }) => path === "health:forOperators")!;
    expect(await refusalOf(health, {}, operatorToken)).toMatch(/^let in/);
    for (const claim of ["permission", "scope", "roles", "x-hasura-permissions", "isOperator"]) {
      const token = await signIn("kp_almost", { [claim]: [OPERATOR_PERMISSION] });
      expect(await refusalOf(health, {}, token)).toBe("forbidden");
    }
  });
});

describe("a session of the sign-in provider", () => {
  const server = { serverSecret: SERVER_SECRET };
  const open = (kindeUserId: string, sessionId: string) =>
    world.inside.mutation("sessions:open", { ...server, kindeUserId, sessionId });
  let token: string;
  beforeAll(async () => {
    token = await world.issuer.sign({ sub: "kp_leaver", permissions: [OPERATOR_PERMISSION] });
    await open("kp_leaver", "ended");
    await open("kp_leaver", "other device");
    await open("kp_stranger", "other user");
    await world.inside.mutation("sessions:end", { ...server, sessionId: "ended" });
  });

  test.each(functionsFor("account", "signedIn", "operator", "operatorOrService"))(
    "cannot call %s after signing out",
    async (_path, fn) => {
      for (const sessionId of ["ended", undefined, "made up", "other user"])
        expect(await refusalOf(fn, { sessionId }, token)).toBe("unauthorized");
    },
  );

  test.each(functionsFor("account", "signedIn"))("reaches %s from the other device", async (_path, fn) => {
    expect(await refusalOf(fn, { sessionId: "other device" }, token)).not.toMatch(
      /^unauthorized$|ArgumentValidationError/,
    );
  });

  test("calls an operator's action from the other device", async () => {
    const { body } = await world.call("action", "ops:sweep", { sessionId: "other device" }, token);
    expect(body.status).toBe("success");
  });
});

describe("a session of the operator key", () => {
  const openKeySession = async () => {
    const sessionId = await world.inside.mutation<string>("operatorSessions:open", OPERATOR_KEYS);
    return await signOperatorToken(SERVER_SECRET, sessionId, Date.now());
  };
  let openToken: string;
  let endedToken: string;
  beforeAll(async () => {
    [openToken, endedToken] = [await openKeySession(), await openKeySession()];
    await world.call("mutation", "operatorSessions:close", {}, endedToken);
  });

  test.each(functionsFor("operator", "operatorOrService"))(
    "cannot call %s after signing out",
    async (_path, fn) => {
      expect(await refusalOf(fn, {}, endedToken)).toBe("unauthorized");
    },
  );

  test.each(functionsFor("account", "signedIn", "service"))("cannot call %s", async (_path, fn) => {
    expect(await refusalOf(fn, {}, openToken)).toBe(
      fn.callerKind === "service" ? "unauthorized" : "forbidden",
    );
  });

  test.each([
    ["health:forOperators", /^let in/],
    ["ops:sweep", /^let in/],
    ["operatorSessions:open", /^forbidden$/],
  ])("calls %s with the result %s", async (name, result) => {
    expect(
      await refusalOf(
        publicFunctions.find(({ path }) => path === name)!,
        {},
        openToken,
      ),
    ).toMatch(result);
  });
});

describe("a named operator key", () => {
  /**
   * Queries that a read-only operator key may not call. They include the webhook queries, because webhook URLs often
   * contain tokens.
   */
  const PRIVATE_READS = /^(?:webhooks:|access\/operatorKeys:list$)/;
  const create = async (name: string, role: string, digit: string) => {
    const keys = { serverSecret: SERVER_SECRET, keyHash: digit.repeat(64) };
    const { operatorKey } = await world.inside.mutation<{ operatorKey: { id: string } }>(
      "access/operatorKeys:create",
      { ...OPERATOR_KEYS, name, role, keyHashNew: keys.keyHash, prefix: "hf_op_test" },
    );
    const sessionId = await world.inside.mutation<string>("operatorSessions:open", keys);
    return { id: operatorKey.id, keys, token: await signOperatorToken(SERVER_SECRET, sessionId, Date.now()) };
  };
  let reader: Awaited<ReturnType<typeof create>>;
  let revoked: typeof reader;
  beforeAll(async () => {
    [reader, revoked] = [await create("reader", "read_only", "1"), await create("gone", "admin", "2")];
    await world.inside.mutation("access/operatorKeys:revoke", { ...OPERATOR_KEYS, keyId: revoked.id });
  });

  test.each(functionsFor("operator", "operatorOrService"))(
    "calls %s only to read if it is read-only, and not at all once revoked",
    async (path, fn) => {
      expect(await refusalOf(fn, revoked.keys)).toMatch(/^(?:forbidden|unauthorized)$/);
      expect(await refusalOf(fn, {}, revoked.token)).toBe("unauthorized");
      if (path.startsWith("operatorSessions:")) return;
      const isDenied = fn.kind !== "query" || PRIVATE_READS.test(path);
      for (const answer of [await refusalOf(fn, reader.keys), await refusalOf(fn, {}, reader.token)])
        expect(answer === "forbidden").toBe(isDenied);
    },
  );

  test.each(functionsFor("account", "service"))("cannot call %s", async (_path, fn) => {
    expect(await refusalOf(fn, reader.keys)).toBe(fn.callerKind === "service" ? "forbidden" : "unauthorized");
  });

  test("has its sign-ins logged, and cannot end another operator's session by signing in repeatedly", async () => {
    const other = await create("other", "admin", "3");
    for (let count = 0; count < 105; count++)
      await world.inside.mutation("operatorSessions:open", reader.keys);
    const { body } = await world.call("query", "ops:auditLog", { cursor: null, limit: 1 }, other.token);
    expect(body.value).toMatchObject({
      entries: [{ action: "operator_signed_in", actor: "operator key reader" }],
    });
  });
});

describe("functions for any signed-in user", () => {
  test.each(functionsFor("signedIn"))("%s", async (_path, fn) => {
    expect(await refusalOf(fn, {})).toBe("unauthorized");
    expect(await refusalOf(fn, customer.keys)).toContain("ArgumentValidationError");
  });
});

describe("internal functions", () => {
  test("exist, and none of them is also public", () => {
    expect(internalFunctions.length).toBeGreaterThan(50);
    const known = new Set(publicFunctions.map(({ path }) => path));
    expect(internalFunctions.filter(({ path }) => known.has(path))).toEqual([]);
  });

  test(
    "cannot be called over HTTP with no token, a customer's or operator's token, or the server secret",
    { tags: ["slow"] },
    async () => {
      for (const { path, kind } of internalFunctions) {
        const [file, name] = path.split(":");
        const spellings = [path, canonicalPath(path), `${file}.js:${name}`];
        for (const token of [undefined, customer.token, operatorToken]) {
          for (const spelling of spellings) {
            const { body } = await world.call(kind, spelling, { serverSecret: SERVER_SECRET }, token);
            expect(body.errorMessage).toContain("Could not find public function");
          }
        }
        const run = await fetch(`${world.url}/api/run/${file}/${name}`, {
          method: "POST",
          body: '{"args":{}}',
        });
        expect(await run.text()).toContain("Could not find public function");
        const any = await fetch(`${world.url}/api/function`, {
          method: "POST",
          body: JSON.stringify({ path }),
        });
        expect(await any.text()).toContain("Could not find public function");
      }
    },
  );

  test("cannot be subscribed to or called over the WebSocket", async () => {
    const client = await openWireClient(world.url);
    const queries = internalFunctions.map(({ path }) => ({ path }));
    const { modifications } = await connectAndSubscribe(client, queries);
    expect(modifications).toHaveLength(internalFunctions.length);
    for (const change of modifications) {
      expect(change.type).toBe("QueryFailed");
      expect(JSON.stringify(change)).toMatch(/Could not find public function/);
    }
    for (const [requestId, { path, kind }] of internalFunctions.entries()) {
      const type = kind === "action" ? "Action" : "Mutation";
      client.send({ type, requestId, udfPath: path, args: [{ serverSecret: SERVER_SECRET }] });
      const answer = await client.next(`${type}Response`, (frame) => frame.requestId === requestId);
      expect(answer).toMatchObject({ success: false });
      expect(JSON.stringify(answer)).toMatch(/Could not find public function/);
    }
    client.socket.terminate();
  });

  test.each(["", "x", "test|x", "convex"])("the admin key %j is rejected", async (key) => {
    const headers = { authorization: `Convex ${key}`, "content-type": "application/json" };
    const body = JSON.stringify({ path: internalFunctions[0]!.path, args: {} });
    const answer = await fetch(`${world.url}/api/function`, { method: "POST", headers, body });
    expect([401, 403]).toContain(answer.status);
    const client = await openWireClient(world.url);
    client.send(connectMessage(), { type: "Authenticate", baseVersion: 0, tokenType: "Admin", value: key });
    client.send(querySetMessage(0, [{ path: internalFunctions[0]!.path }]));
    await client.closed;
    expect(client.received.map(({ type }) => type)).toEqual(["AuthError"]);
  });
});
