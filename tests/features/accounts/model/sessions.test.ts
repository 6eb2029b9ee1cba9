import { afterEach, beforeEach, expect, test } from "vitest";

import { SESSIONS_PER_USER_MAX } from "../../../../lib/rules/accounts/sessions.ts";
import { type Backend, createBackend, SERVER_SECRET } from "../../../helpers/backend.ts";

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

test("sign-outs end only their own sessions, and leave one row for the user", async () => {
  for (const id of ["a", "b", "c"]) await open(id);
  expect([await statusOf("a"), await statusOf(undefined)]).toEqual(["open", "unknown"]);
  for (const id of ["a", "a", "b", "made up"]) await end(id);
  expect(await Promise.all(["a", "b", "c", undefined].map((id) => statusOf(id)))).toEqual([
    "ended",
    "ended",
    "open",
    "ended",
  ]);
  expect(await statusOf("c", "kp_b")).toBe("unknown");
  expect(await backend.readAll("sessions")).toHaveLength(2);
});

test("a browser that signs in again keeps its session, so that one sign-out ends every copy", async () => {
  await open("first");
  expect(await open("second", { previousId: "first" })).toBe("first");
  expect(await open("other", { previousId: "first", kindeUserId: "kp_b" })).toBe("other");
  await end("first");
  expect(await open("third", { previousId: "first" })).toBe("third");
  expect([await statusOf("first"), await statusOf("third")]).toEqual(["ended", "open"]);
});

test("a sign-in beyond the maximum replaces the oldest open session, and no sign-out", async () => {
  await open("ended");
  await end("ended");
  for (let count = 0; count <= SESSIONS_PER_USER_MAX; count += 1) await open(`s${count}`);
  expect(await Promise.all(["ended", "s0", "s1"].map((id) => statusOf(id)))).toEqual([
    "ended",
    "ended",
    "open",
  ]);
});
