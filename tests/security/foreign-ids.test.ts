import { afterAll, beforeAll, describe, expect, test } from "vitest";

import { SERVER_SECRET } from "../helpers/backend.ts";
import { argumentsFor, listFunctions, type PublicFunction } from "./function-list.ts";
import {
  createCustomer,
  type Customer,
  openSecurityTestBackend,
  rowsOf,
  type SecurityTestBackend,
} from "./world.ts";

/**
 * Passes another customer's ids to every public function. The list comes from the deployed functions, and the arguments
 * from their validators.
 */
const { publicFunctions } = await listFunctions();
const accountFunctions = publicFunctions.filter(({ callerKind }) => callerKind === "account");

let world: SecurityTestBackend;
let mallory: Customer;
beforeAll(async () => {
  world = await openSecurityTestBackend();
  mallory = await createCustomer(world);
});
afterAll(() => world.close());

/** Values for arguments that refer to no customer's data. */
const PLAIN: Record<string, unknown> = {
  keyHashNew: "e".repeat(64),
  prefix: "hf_live_evil",
  name: "x",
  key: "k",
  typed: "x",
  groupBy: "day",
  target: "https://example.com/x",
  refreshLease: "tokens.1",
  outcome: "completed",
};

/** Builds a function's arguments. Every argument that can refer to a customer's data refers to the data of `owner`. */
function argumentsTargeting(fn: PublicFunction, owner: Customer): Record<string, unknown> {
  const nowMs = world.inside.nowMs();
  const numbers: Record<string, unknown> = {
    fence: 1,
    fromMs: nowMs - 3_600_000,
    untilMs: nowMs + 3_600_000,
    from: 0,
    dueAtMs: nowMs + 60_000,
    startMs: nowMs - 3_600_000,
  };
  const isCycle = (name: string) =>
    name === "cycle" || (fn.path === "dashboard/usage:byDay" && name === "name");
  return argumentsFor(fn, (name) => {
    if (name === "feature") return fn.path.startsWith("dashboard/entries") ? "clicks" : "tokens";
    // Omit the code, so that a new link gets a generated one.
    if (name === "code") return undefined;
    if (isCycle(name)) return "2026-10";
    if (name in owner.ids) return owner.ids[name];
    // A search text only narrows a list. The ids in the other arguments are what is tested.
    if (name === "text") return fn.path === "dashboard/entries:recent" ? undefined : owner.mark;
    if (name === "keyStart") return owner.mark;
    return numbers[name] ?? PLAIN[name];
  });
}

/** `sessionId` is a credential, which function-access.test.ts covers. */
const ID_NAME = /^id$|(?<!worker|^session)Id$/;
const takesId = (fn: PublicFunction) => Object.keys(fn.args.value).some((name) => ID_NAME.test(name));
const takesCursor = (fn: PublicFunction) => "cursor" in fn.args.value;
const takesText = (fn: PublicFunction) => "text" in fn.args.value || "keyStart" in fn.args.value;

const callAs = (caller: Customer, fn: PublicFunction, args: object, by: "token" | "key") =>
  by === "token"
    ? world.call(fn.kind, fn.path, { ...args, sessionId: caller.sessionId }, caller.token)
    : world.call(fn.kind, fn.path, { ...args, ...caller.keys });

function expectNoLeak(owner: Customer, text: string, sent: object): void {
  const given = new Set(Object.values(sent).filter((value) => typeof value === "string"));
  const names = [owner.mark, owner.accountId, ...Object.values(owner.ids)];
  expect(names.filter((name) => !given.has(name) && text.includes(name))).toEqual([]);
}

test("the list has functions that take an id, a cursor or a text, of every kind", () => {
  expect(accountFunctions.filter(takesId).length).toBeGreaterThan(15);
  expect(accountFunctions.filter(takesCursor).length).toBeGreaterThan(8);
  expect(publicFunctions.length).toBeGreaterThan(100);
});

/** These functions act for a customer, but only the service may call them. */
const SERVICE_ONLY = ["usage:refund", "gateway:settleLate", "gate:createKey"];

test.each(SERVICE_ONLY)("%s refuses even the owner", async (path) => {
  const fn = accountFunctions.find((each) => each.path === path)!;
  for (const by of ["token", "key"] as const)
    expect((await callAs(mallory, fn, argumentsTargeting(fn, mallory), by)).body.errorData?.code).toBe(
      "forbidden",
    );
});

describe("another customer's id reveals and changes nothing, while the owner's call succeeds", () => {
  const cases = accountFunctions
    .filter((fn) => takesId(fn) && !SERVICE_ONLY.includes(fn.path))
    .map((fn) => [fn.path, fn] as const);
  test.each(cases)("%s", async (_path, fn) => {
    const owner = await createCustomer(world);
    const args = argumentsTargeting(fn, owner);
    const before = await rowsOf(world, owner);
    const answers = [await callAs(mallory, fn, args, "token"), await callAs(mallory, fn, args, "key")];
    for (const { text } of answers) expectNoLeak(owner, text, args);
    expect(await rowsOf(world, owner)).toEqual(before);

    const own = await callAs(owner, fn, args, "token");
    expect(own.body).toMatchObject({ status: "success" });
    expect(own.body.value).not.toBeNull();
    expect(own.body.value).not.toMatchObject({ kind: "not_found" });
    expect(answers.map(({ body }) => body.value)).not.toContainEqual(own.body.value);
  });
});

describe("no response contains another customer's data", () => {
  let owner: Customer;
  beforeAll(async () => {
    owner = await createCustomer(world);
  });

  test.each(accountFunctions.map((fn) => [fn.path, fn] as const))("%s", async (_path, fn) => {
    const before = await rowsOf(world, owner);
    const asked = argumentsTargeting(fn, owner);
    const texts = takesText(fn) ? [owner.mark, owner.accountId, `customer_${owner.mark}`] : [""];
    for (const text of texts) {
      const args = takesText(fn)
        ? { ...asked, ["text" in fn.args.value ? "text" : "keyStart"]: text }
        : asked;
      for (const by of ["token", "key"] as const) {
        const answer = await callAs(mallory, fn, args, by);
        expect(answer.text).not.toContain("ArgumentValidationError");
        expectNoLeak(owner, answer.text, args);
      }
    }
    expect(await rowsOf(world, owner)).toEqual(before);
  });
});

describe("a cursor from another customer's list reveals none of its rows", () => {
  test.each(accountFunctions.filter(takesCursor).map((fn) => [fn.path, fn] as const))(
    "%s",
    async (_path, fn) => {
      const owner = await createCustomer(world);
      const args = {
        ...argumentsTargeting(fn, owner),
        ...("limit" in fn.args.value ? { limit: 1 } : {}),
        cursor: null,
      };
      const first = await callAs(owner, fn, args, "token");
      expect(first.body).toMatchObject({ status: "success" });
      const value = first.body.value as { cursor?: string | null };
      const cursors = [value.cursor ?? null, owner.accountId, "0", '["a"]', "\u0000"];
      for (const cursor of cursors) {
        const answer = await callAs(mallory, fn, { ...args, cursor }, "token");
        expectNoLeak(owner, answer.text, { ...args, cursor });
      }
    },
  );
});

describe("a caller cannot choose the account that a server call acts for", () => {
  test("a key hash sent with a token is refused without the server secret", async () => {
    const owner = await createCustomer(world);
    const [{ keyHash }] = [owner.keys];
    const stolen = await world.call("query", "gate:usage", { keyHash }, mallory.token);
    expect(stolen.body.errorData?.code).toBe("server_refused");
    const guessed = { serverSecret: "f".repeat(64), keyHash };
    const wrong = await world.call("query", "gate:usage", guessed, mallory.token);
    expect(wrong.body.errorData?.code).toBe("server_refused");
    expect(wrong.text).not.toContain(owner.accountId);
  });

  test("clicks are recorded on the link's account, whichever account the call names", async () => {
    const owner = await createCustomer(world);
    const before = await rowsOf(world, owner);
    const click = {
      key: "c".repeat(32),
      linkId: mallory.ids["linkId"],
      accountId: owner.accountId,
      atMs: world.inside.nowMs(),
      served: "target",
      class: "billable",
      rule: "",
      referrer: null,
      agent: null,
    };
    const args = {
      serverSecret: SERVER_SECRET,
      linkId: click.linkId,
      accountId: owner.accountId,
      clicks: [click],
    };
    const answer = await world.call("mutation", "clicks:record", args);
    expect(answer.body.value).toEqual({ kind: "written", count: 1 });
    expect(await rowsOf(world, owner)).toEqual(before);
  });
});
