import { CompactSign, exportSPKI, importJWK, type CompactJWSHeaderParameters, type CryptoKey } from "jose";
import { beforeAll, describe, expect, test } from "vitest";
import {
  createCachedKeySource,
  REFETCH_AFTER_MS,
  STALE_AFTER_MS,
  type KeySource,
} from "../../../../../lib/providers/kinde/inbox/keys.ts";
import { verifyDelivery } from "../../../../../lib/providers/kinde/inbox/verify.ts";
import { makeKey } from "../../../../helpers/test-issuer.ts";

type Key = Awaited<ReturnType<typeof makeKey>>;

const ISSUER = "https://tenant.example";
const EVENT = {
  type: "customer.plan_changed",
  event_id: "event_1",
  timestamp: "2026-10-21T02:29:24.481368869+11:00",
  event_timestamp: "2026-10-21T02:29:23.403633+11:00",
  data: { customer_id: "customer_1", plan: { key: "customer_pro_plan" } },
};

let key: Key;
let newKey: Key;
let otherKey: Key;

beforeAll(async () => {
  [key, newKey, otherKey] = await Promise.all([makeKey("2a:e0:4f"), makeKey("new"), makeKey("other")]);
});

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

async function sign(
  payload: unknown,
  header: Record<string, unknown> = {},
  signer: Pick<Key, "kid" | "privateKey"> = key,
): Promise<string> {
  const text = typeof payload === "string" ? payload : JSON.stringify(payload);
  const fields = { alg: "RS256", kid: signer.kid, typ: "JWT", ...header } as CompactJWSHeaderParameters;
  return new CompactSign(bytes(text)).setProtectedHeader(fields).sign(signer.privateKey);
}

/** Builds a token with the given header and a fake signature. */
function forged(header: object, payload: object = EVENT): string {
  const part = (value: object): string => Buffer.from(JSON.stringify(value)).toString("base64url");
  return `${part(header)}.${part(payload)}.${Buffer.alloc(256, 7).toString("base64url")}`;
}

/** An in-memory JWKS endpoint, with a clock that only the test moves. */
function endpoint(keys: readonly Key[]) {
  const state = { keys, isDown: false, fetches: 0, nowMs: 0, jwk: {} as Record<string, unknown> };
  const fetchFn = (async () => {
    state.fetches += 1;
    if (state.isDown) throw new TypeError("fetch failed");
    return Response.json({ keys: state.keys.map(({ publicJwk }) => ({ ...publicJwk, ...state.jwk })) });
  }) as typeof fetch;
  const source = createCachedKeySource({
    jwksUrl: `${ISSUER}/.well-known/jwks.json`,
    elapsedMs: () => state.nowMs,
    fetch: fetchFn,
  });
  return { state, source };
}

const verify = (body: string | Uint8Array, keys: KeySource = endpoint([key]).source) =>
  verifyDelivery(typeof body === "string" ? bytes(body) : body, { issuerUrl: ISSUER, keys });

describe("verification uses the raw bytes", () => {
  test.each([
    ["without additions", (token: string) => token],
    ["with a trailing newline", (token: string) => `${token}\r\n`],
    ["with a byte order mark", (token: string) => `\u{feff}${token}`],
  ])("a body %s is verified", async (_, change) => {
    expect(await verify(change(await sign(EVENT)))).toMatchObject({
      kind: "verified",
      body: { kind: "event", eventId: "event_1", type: "customer.plan_changed" },
      payload: JSON.stringify(EVENT),
      kid: "2a:e0:4f",
    });
  });

  test("JSON escapes inside the signed payload are preserved and parsed", async () => {
    const payload = String.raw`{"type":"customer\u002eplan_changed","event_id":"event_\u0031"}`;
    expect(await verify(await sign(payload))).toMatchObject({
      kind: "verified",
      body: { eventId: "event_1", type: "customer.plan_changed" },
      payload,
    });
  });

  test("a byte order mark inside the signed payload is ignored when parsing its JSON", async () => {
    const body = await sign(`\u{feff}${JSON.stringify(EVENT)}`);
    expect(await verify(body)).toMatchObject({ kind: "verified", body: { kind: "event" } });
  });

  test("a payload with one changed byte is rejected", async () => {
    const [header, , signature] = (await sign(EVENT)).split(".");
    const other = Buffer.from(JSON.stringify({ ...EVENT, event_id: "event_2" })).toString("base64url");
    expect(await verify(`${header}.${other}.${signature}`)).toMatchObject({ status: 401, code: "signature" });
  });

  test("only the body is examined, so the content type cannot matter", async () => {
    // `verifyDelivery` takes only a body, an issuer and keys, so it cannot see any request header.
    expect(verifyDelivery).toHaveLength(2);
    expect(await verify(await sign(EVENT))).toMatchObject({ kind: "verified" });
  });

  test("the same payload signed with another key has the same hash", async () => {
    const { source } = endpoint([key, newKey]);
    const [one, other] = [
      await verify(await sign(EVENT), source),
      await verify(await sign(EVENT, {}, newKey), source),
    ];
    expect(one).toMatchObject({ kind: "verified", payloadHash: expect.stringMatching(/^[0-9a-f]{64}$/) });
    expect(other).toEqual({ ...one, kid: "new" });
  });
});

describe("rejected with 401, and nothing is stored", () => {
  test.each(["", "hello", "{}", "a.b", "a.b.c.d", "a.b.c", JSON.stringify(EVENT), "\u0000.\u0000.\u0000"])(
    "a body that is not a JWT: %j",
    async (body) => {
      expect(await verify(body)).toEqual({ kind: "refused", status: 401, code: "not_a_token" });
    },
  );

  test("bytes that are not valid text", async () => {
    expect(await verify(new Uint8Array([255, 254, 0, 1]))).toMatchObject({ status: 401 });
  });

  test("HS256 with the tenant's public key as the secret", async () => {
    const publicKey = (await importJWK({ ...key.publicJwk, ext: true }, "RS256")) as CryptoKey;
    const secret = bytes(await exportSPKI(publicKey));
    const token = await new CompactSign(bytes(JSON.stringify(EVENT)))
      .setProtectedHeader({ alg: "HS256", kid: key.kid })
      .sign(secret);
    expect(await verify(token)).toMatchObject({ status: 401, code: "algorithm" });
  });

  test.each(["none", "None", "nOnE", "RS512", "RS384", "ES256", "PS256", "HS256", "rs256", ""])(
    "the algorithm %j",
    async (alg) => {
      expect(await verify(forged({ alg, kid: key.kid }))).toMatchObject({ status: 401, code: "algorithm" });
    },
  );

  test("an unsigned token with an empty signature part", async () => {
    const token = forged({ alg: "none", kid: key.kid }).replace(/[^.]*$/, "");
    expect(await verify(token)).toMatchObject({ status: 401, code: "not_a_token" });
  });

  test.each([
    ["jwk", () => ({ jwk: otherKey.publicJwk })],
    ["jku", () => ({ jku: "https://evil.example/keys" })],
    ["x5u", () => ({ x5u: "https://evil.example/cert" })],
    ["x5c", () => ({ x5c: ["AAAA"] })],
    ["crit", () => ({ crit: ["exp"], exp: 1 })],
  ])("a header that supplies %s, signed with its own key", async (_, extra) => {
    const { source, state } = endpoint([key]);
    const header = Buffer.from(JSON.stringify({ alg: "RS256", kid: key.kid, ...extra() })).toString(
      "base64url",
    );
    const [, payload, signature] = (await sign(EVENT, {}, otherKey)).split(".");
    const verdict = await verify(`${header}.${payload}.${signature}`, source);
    expect(verdict).toMatchObject({ status: 401, code: "embedded_key" });
    expect(state.fetches).toBe(0);
  });

  test("a token signed by another key under a known key id", async () => {
    const token = await sign(EVENT, { kid: key.kid }, otherKey);
    expect(await verify(token)).toEqual({ kind: "refused", status: 401, code: "signature" });
  });

  test("a token without a key id", async () => {
    expect(await verify(forged({ alg: "RS256" }))).toMatchObject({ status: 401, code: "no_key_id" });
  });

  test.each([{ use: "enc" }, { use: undefined }, { alg: "RS512" }, { kty: "EC" }, { n: "AQAB" }])(
    "a key that is not meant for RS256 signatures: %j",
    async (jwk) => {
      const { source, state } = endpoint([key]);
      state.jwk = jwk;
      expect(await verify(await sign(EVENT), source)).toMatchObject({ status: 401, code: "unknown_key" });
    },
  );
});

describe("the token's issuer and type", () => {
  test("a genuine webhook is accepted without iss or with the tenant's iss, and rejected with a foreign iss", async () => {
    expect(await verify(await sign(EVENT))).toMatchObject({ kind: "verified" });
    expect(await verify(await sign({ ...EVENT, iss: ISSUER }))).toMatchObject({ kind: "verified" });
    expect(await verify(await sign({ ...EVENT, iss: `${ISSUER}/` }))).toMatchObject({ kind: "verified" });
    for (const iss of ["https://evil.example", `${ISSUER}.evil.example`, "", null, 1, [ISSUER]]) {
      expect(await verify(await sign({ ...EVENT, iss }))).toMatchObject({ status: 401, code: "issuer" });
    }
  });

  test.each<[string, object]>([
    [
      "an access token",
      { iss: ISSUER, sub: "kp_1", aud: ["convex"], azp: "client", scp: ["openid"], exp: 1 },
    ],
    ["an ID token", { iss: ISSUER, sub: "kp_1", aud: [ISSUER], email: "a@b.example" }],
    ["a machine token", { iss: ISSUER, azp: "client", gty: ["client_credentials"] }],
    ["a token with an invalid type", { sub: "kp_1", type: null, event_id: "event_1" }],
    ...["sub", "azp", "scp", "gty", "aud"].map(
      (claim) => [`a token with ${claim} alone`, { [claim]: null }] as [string, object],
    ),
  ])("%s of the same tenant is rejected", async (_, claims) => {
    expect(await verify(await sign(claims))).toEqual({ kind: "refused", status: 401, code: "user_token" });
  });

  test("a webhook that happens to carry a user token's claim is still accepted", async () => {
    expect(await verify(await sign({ ...EVENT, sub: "kp_1" }))).toMatchObject({ kind: "verified" });
  });

  test.each([
    ["null", null],
    ["a list", []],
    ["a text", '"hello"'],
    ["not JSON", "hello"],
    ["empty", ""],
    ["without a type", { event_id: "event_1" }],
    ["without an event id", { type: "user.created" }],
    ["with a number as its id", { type: "user.created", event_id: 1 }],
    ["with an overlong id", { type: "user.created", event_id: "e".repeat(201) }],
  ])("a verified body that is %s is reported as malformed, with its hash", async (_, payload) => {
    const verdict = await verify(await sign(payload));
    expect(verdict).toMatchObject({ kind: "verified", body: { kind: "malformed" } });
    expect(verdict).toHaveProperty("payloadHash", expect.stringMatching(/^[0-9a-f]{64}$/));
  });

  test("a verified body of 1 MB is accepted as a normal event", async () => {
    const large = { ...EVENT, data: { note: "x".repeat(1024 * 1024) } };
    expect(await verify(await sign(large))).toMatchObject({ kind: "verified", body: { kind: "event" } });
  });
});

describe("keys", () => {
  test("a key replaced under the same id is accepted after one rate-limited refetch", async () => {
    const { source, state } = endpoint([key]);
    await verify(await sign(EVENT), source);
    const replacement = await makeKey(key.kid);
    state.keys = [replacement];
    state.nowMs = REFETCH_AFTER_MS;
    expect(await verify(await sign(EVENT, {}, replacement), source)).toMatchObject({ kind: "verified" });
    expect(await verify(await sign(EVENT), source)).toMatchObject({ code: "signature" });
    expect(state.fetches).toBe(2);
  });

  test("the first token with a new key id causes one fetch, and it and the next token are accepted", async () => {
    const { source, state } = endpoint([key]);
    await verify(await sign(EVENT), source);
    state.keys = [key, newKey];
    state.nowMs = REFETCH_AFTER_MS;
    expect(await verify(await sign(EVENT, {}, newKey), source)).toMatchObject({ kind: "verified" });
    expect(await verify(await sign(EVENT, {}, newKey), source)).toMatchObject({ kind: "verified" });
    expect(state.fetches).toBe(2);
  });

  test("within 30 s of the last fetch, a new key id gets 503 and known keys keep working", async () => {
    const { source, state } = endpoint([key]);
    await verify(await sign(EVENT), source);
    state.keys = [key, newKey];
    state.nowMs = REFETCH_AFTER_MS - 1;
    const token = await sign(EVENT, {}, newKey);
    expect(await verify(token, source)).toEqual({ kind: "undecided", status: 503, code: "too_soon" });
    expect(await verify(await sign(EVENT), source)).toMatchObject({ kind: "verified" });
    expect(state.fetches).toBe(1);
    state.nowMs = REFETCH_AFTER_MS;
    expect(await verify(token, source)).toMatchObject({ kind: "verified" });
  });

  test("while the key endpoint is down, a new key id gets 503 and known keys keep working", async () => {
    const { source, state } = endpoint([key]);
    await verify(await sign(EVENT), source);
    state.isDown = true;
    state.nowMs = STALE_AFTER_MS;
    const verdict = await verify(await sign(EVENT, {}, newKey), source);
    expect(verdict).toEqual({ kind: "undecided", status: 503, code: "unavailable" });
    expect(await verify(await sign(EVENT), source)).toMatchObject({ kind: "verified" });
    // The keys are stale, so the last webhook repeats the failed fetch in the background.
    expect(state.fetches).toBe(3);
  });

  test("a response that is not a key set removes no known keys", async () => {
    const { source, state } = endpoint([key]);
    await verify(await sign(EVENT), source);
    state.keys = { map: () => "none" } as unknown as Key[];
    state.nowMs = REFETCH_AFTER_MS;
    expect(await verify(await sign(EVENT, {}, newKey), source)).toMatchObject({ status: 503 });
    expect(await verify(await sign(EVENT), source)).toMatchObject({ kind: "verified" });
  });

  test("a key that was removed from the set stops working once the stale set is refetched", async () => {
    const { source, state } = endpoint([key]);
    await verify(await sign(EVENT), source);
    state.keys = [newKey];
    state.nowMs = STALE_AFTER_MS;
    expect(await verify(await sign(EVENT), source)).toMatchObject({ kind: "verified" });
    await expect.poll(async () => (await verify(await sign(EVENT), source)).kind).toBe("undecided");
    expect(state.fetches).toBe(2);
  });

  test("1,000 tokens with made-up key ids cause one fetch per 30 s", async () => {
    const { source, state } = endpoint([key]);
    const flood = async (): Promise<Set<number>> => {
      const statuses = new Set<number>();
      for (let batch = 0; batch < 20; batch += 1) {
        const tokens = Array.from({ length: 50 }, () => forged({ alg: "RS256", kid: crypto.randomUUID() }));
        const verdicts = await Promise.all(tokens.map((token) => verify(token, source)));
        for (const verdict of verdicts) statuses.add(verdict.kind === "verified" ? 200 : verdict.status);
        expect(await verify(await sign(EVENT), source)).toMatchObject({ kind: "verified" });
        state.nowMs += REFETCH_AFTER_MS / 20;
      }
      return statuses;
    };
    // The first batch of forged tokens shares one fetch of the key set, and gets 401 because its keys are unknown.
    // Later batches come too soon for another fetch, so they get 503, which asks for a retry.
    expect(await flood()).toEqual(new Set([401, 503]));
    expect(state.fetches).toBe(1);
    await flood();
    expect(state.fetches).toBe(2);
  });

  test("after a failed first fetch, the next webhook fetches again and is accepted", async () => {
    const { source, state } = endpoint([key]);
    state.isDown = true;
    expect(await verify(await sign(EVENT), source)).toMatchObject({ status: 503 });
    state.isDown = false;
    expect(await verify(await sign(EVENT), source)).toMatchObject({ kind: "verified" });
  });

  test("a key endpoint that stays down is fetched at doubling intervals of up to 30 s", async () => {
    const { source, state } = endpoint([key]);
    state.isDown = true;
    const token = await sign(EVENT);
    const fetchedAt: number[] = [];
    for (; state.nowMs < 100_000; state.nowMs += 500) {
      await verify(token, source);
      if (state.fetches > fetchedAt.length) fetchedAt.push(state.nowMs / 1_000);
    }
    expect(fetchedAt).toEqual([0, 0.5, 1.5, 3.5, 7.5, 15.5, 31.5, 61.5, 91.5]);
  });
});
