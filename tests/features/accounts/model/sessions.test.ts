import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";

import { SESSIONS_PER_USER_MAX } from "../../../../lib/rules/accounts/sessions.ts";
import { HOUR_MS } from "../../../../lib/shared/durations.ts";
import {
  type Backend,
  createBackend,
  OPERATOR_KEY_HASH,
  SERVER_SECRET,
  START_MS,
} from "../../../helpers/backend.ts";
import { withTempFolder } from "../../../../scripts/support/temp/engine.ts";

let backend: Backend;
beforeEach(async () => {
  backend = await createBackend();
});
afterEach(() => backend.close());

const server = { serverSecret: SERVER_SECRET };
const open = (sessionId: string, more: object = {}) =>
  backend.mutation<string>("sessions:open", { ...server, kindeUserId: "kp_a", sessionId, ...more });
const end = (sessionId: string) => backend.mutation("sessions:end", { ...server, sessionId });
const statusOf = (sessionId?: string, kindeUserId = "kp_a") =>
  backend.query<string>("sessions:status", { ...server, kindeUserId, sessionId });

const statusesOf = (...sessionIds: (string | undefined)[]) =>
  Promise.all(sessionIds.map((id) => statusOf(id)));

test("a sign-out ends only its own session, and deletes its row", async () => {
  for (const id of ["a", "b", "c"]) await open(id);
  for (const id of ["a", "a", "b", "made up"]) await end(id);
  expect(await statusesOf("a", "b", "c")).toEqual(["ended", "ended", "open"]);
  expect(await backend.readAll("sessions")).toMatchObject([{ sessionId: "c" }]);
});

test("a token without its open session is not signed in, even if its user has never signed out", async () => {
  await open("a");
  await open("b", { kindeUserId: "kp_b" });
  const user = backend.as({ subject: "kp_a" });
  for (const sessionId of [undefined, "made up", "b"])
    await expect(user.query("signIn:me", { sessionId })).rejects.toMatchObject({
      data: { code: "unauthorized" },
    });
  expect(await user.query("signIn:me", { sessionId: "a" })).toBeNull();
});

test("the session of an operator key is open without a session cookie", async () => {
  const id = await backend.mutation<string>("operatorSessions:open", {
    ...server,
    keyHash: OPERATOR_KEY_HASH,
  });
  expect(await statusOf(undefined, id)).toBe("open");
  await backend.patchRow(id, { keyHash: "replaced" });
  expect(await statusOf(undefined, id)).toBe("ended");
});

test("a session that 0.11.0 marked as ended stays ended", async () => {
  await open("a");
  await backend.patchRow((await backend.readAll("sessions"))[0]!._id, { isEnded: true });
  expect([await open("b", { previousId: "a" }), await statusOf("a")]).toEqual(["b", "ended"]);
});

test("a browser that signs in again keeps its session, so that one sign-out ends every copy", async () => {
  await open("first");
  expect(await open("second", { previousId: "first" })).toBe("first");
  await end("first");
  expect(await open("third", { previousId: "first" })).toBe("third");
  expect([await statusOf("first"), await statusOf("third")]).toEqual(["ended", "open"]);
});

test("a browser that signs in as another user ends its earlier session", async () => {
  await open("first");
  await open("other device");
  expect(await open("second", { previousId: "first", kindeUserId: "kp_b" })).toBe("second");
  expect([await statusesOf("first", "other device"), await statusOf("second", "kp_b")]).toEqual([
    ["ended", "open"],
    "open",
  ]);
});

test("a sign-in beyond the maximum ends the oldest session", async () => {
  for (let count = 0; count <= SESSIONS_PER_USER_MAX; count += 1) await open(`s${count}`);
  expect(await statusesOf("s0", "s1")).toEqual(["ended", "open"]);
});

test("deleting an account deletes the sessions of its user, and no others", async () => {
  const email = "a@example.org";
  await backend.mutation("signIn:link", { kindeUserId: "kp_a", customerId: "customer_a", email });
  await open("other device");
  await open("other user", { kindeUserId: "kp_b" });
  await backend.as({ subject: "kp_a" }).mutation("accountDeletion:remove", { typed: email });
  expect(await backend.readAll("sessions")).toMatchObject([{ sessionId: "other user" }]);
});

test.each([
  ["before they opened", -HOUR_MS, "open"],
  ["after they opened", HOUR_MS / 2, "ended"],
  ["at a time that is ahead of the clock", 2 * HOUR_MS, "ended"],
])("sessions and a restore %s", (_name, afterMs, status) =>
  withTempFolder(async (folder) => {
    const dataFile = join(folder, "data.sqlite");
    await backend.close();
    backend = await createBackend({ dataFile });
    await open("old");
    await backend.close();
    const env = { HOLDFAST_RESTORED_AT: new Date(START_MS + afterMs).toISOString() };
    backend = await createBackend({ dataFile, env, startMs: START_MS + HOUR_MS });
    expect(await statusOf("old")).toBe(status);
    expect(await statusOf(await open("new", { previousId: "old" }))).toBe("open");
    await backend.close();
    backend = await createBackend();
  }),
);
