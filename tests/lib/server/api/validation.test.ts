import { gzipSync } from "node:zlib";
import { RUNNER_STEPS_MAX } from "../../../../lib/rules/gate/request.ts";
import { describe, expect, test } from "vitest";
import { openAccount, stubbedApi, UNKNOWN_ID } from "../helpers/api.ts";

const api = await stubbedApi();
const JSON_TYPE = { "content-type": "application/json" };
const BODY_BYTES_MAX = 65_536;
const UNITS_MAX = 9_007_199_254_740_991;

describe("text with a lone surrogate, which no database accepts, is rejected and the field is named", () => {
  const HALF = "\\ud800";
  test.each([
    ["POST", "/jobs", `{"key":"${HALF}","units":1}`, "key"],
    ["POST", "/jobs", `{"key":"k","units":1,"kind":"${HALF}"}`, "kind"],
    ["POST", "/links", `{"target":"https://example.com/${HALF}"}`, "target"],
    ["POST", "/links", `{"target":"https://example.com/","title":"${HALF}"}`, "title"],
    ["POST", "/links", `{"target":"https://example.com/","code":"${HALF}"}`, "code"],
    ["POST", "/links", `{"target":"https://example.com/","overCapTarget":"${HALF}"}`, "overCapTarget"],
    ["PATCH", `/links/${UNKNOWN_ID}`, `{"title":"${HALF}"}`, "title"],
    ["POST", "/reminders", `{"key":"k","text":"${HALF}","dueAtMs":1}`, "text"],
    ["POST", "/accounts", `{"name":"${HALF}"}`, "name"],
    ["POST", `/ops/reviews/${UNKNOWN_ID}/decide`, `{"decision":"accept","note":"${HALF}"}`, "note"],
    [
      "POST",
      "/jobs",
      `{"key":"k","units":1,"runner":{"steps":1,"stepUnits":1,"stepMs":20,"endAs":"${HALF}"}}`,
      "runner.endAs",
    ],
  ])("%s %s %s", async (method, path, raw, field) => {
    const answer = await api.call(path, { method, raw, headers: JSON_TYPE });
    expect(answer.status).toBe(400);
    expect(answer.json).toMatchObject({ code: "invalid", errors: [{ path: field }] });
    expect(api.convex.calls).toEqual([]);
  });
});

const goodBody = { key: "job-1", units: 1000 };

describe("an invalid body returns 400 with the field's path, and never reaches the backend", () => {
  test.each<[name: string, body: unknown, path: string]>([
    ["an unknown field", { ...goodBody, colour: "red" }, "colour"],
    [
      "an unknown field inside",
      { ...goodBody, runner: { steps: 1, stepUnits: 1, stepMs: 20, x: 1 } },
      "runner.x",
    ],
    ["__proto__ as a field", JSON.parse('{"key":"k","units":1,"__proto__":{"a":1}}'), "__proto__"],
    ["a missing field", { key: "job-1" }, "units"],
    ["a number as text", { ...goodBody, units: "5" }, "units"],
    ["null for a number", { ...goodBody, units: null }, "units"],
    ["a list for a number", { ...goodBody, units: [5] }, "units"],
    ["a number for text", { ...goodBody, key: 5 }, "key"],
    ["empty text", { ...goodBody, key: "" }, "key"],
    ["text that is too long", { ...goodBody, key: "k".repeat(201) }, "key"],
    ["a control character", { ...goodBody, key: "a\u0000b" }, "key"],
    [
      "an unknown choice",
      { ...goodBody, runner: { steps: 1, stepUnits: 1, stepMs: 20, endAs: "x" } },
      "runner.endAs",
    ],
    ["a list as the body", [goodBody], ""],
    ["text as the body", "hello", ""],
    ["null as the body", null, ""],
  ])("%s", async (_name, body, path) => {
    const answer = await api.call("/jobs", { method: "POST", raw: JSON.stringify(body), headers: JSON_TYPE });
    expect(answer.status).toBe(400);
    expect(answer.headers.get("content-type")).toBe("application/problem+json");
    expect(answer.json).toMatchObject({
      type: "urn:holdfast:problem:invalid",
      code: "invalid",
      status: 400,
      errors: [{ path, message: expect.any(String) }],
    });
    expect(api.convex.calls).toEqual([]);
  });

  test("every error is listed, up to twenty", async () => {
    const many = Object.fromEntries(Array.from({ length: 500 }, (_, index) => [`field${index}`, 1]));
    const two = await api.call("/jobs", { method: "POST", body: { units: "5", extra: 1 } });
    expect(two.json.errors.map((error: { path: string }) => error.path)).toEqual(["key", "units", "extra"]);
    const capped = await api.call("/jobs", { method: "POST", body: { ...goodBody, ...many } });
    expect(capped.json.errors).toHaveLength(20);
  });
});

test.each([{}, { takeOver: false }])(
  "a heartbeat %j that is not a takeover requires the fence",
  async (body) => {
    const answer = await api.call(`/jobs/${UNKNOWN_ID}/heartbeat`, { method: "POST", body });
    expect(answer.status).toBe(400);
    expect(answer.json).toMatchObject({
      code: "invalid",
      errors: [{ path: "fence", message: "This field is required unless takeOver is true." }],
    });
    expect(api.convex.calls).toEqual([]);
  },
);

test("a takeover needs no fence, and its response contains a new fence", async () => {
  const { own } = await openAccount();
  const { job } = await own("POST /jobs", goodBody);
  const renewed = await own(`POST /jobs/${job.id}/heartbeat`, { takeOver: true });
  expect(renewed).toMatchObject({ status: 200, job: { id: job.id, fence: job.fence + 1 } });
});

describe("a number outside its range fails with out_of_range, with the field, minimum and maximum", () => {
  test.each<[path: string, field: string, json: string, minimum: number, maximum: number]>([
    ["/jobs", "units", '{"key":"k","units":9007199254740992}', 1, UNITS_MAX],
    ["/jobs", "units", '{"key":"k","units":1.5}', 1, UNITS_MAX],
    ["/jobs", "units", '{"key":"k","units":-1}', 1, UNITS_MAX],
    ["/jobs", "units", '{"key":"k","units":1e999}', 1, UNITS_MAX],
    ["/jobs", "units", '{"key":"k","units":0}', 1, UNITS_MAX],
    ["/jobs", "units", '{"key":"k","units":9007199254740990.6}', 1, UNITS_MAX],
    ["/jobs", "units", '{"key":"k","units":1.00000000000000000001}', 1, UNITS_MAX],
    ["/jobs", "acceptUnits", '{"key":"k","units":5,"acceptUnits":0.5}', 1, UNITS_MAX],
    ["/jobs", "leaseMs", '{"key":"k","units":5,"leaseMs":9999}', 10_000, 120_000],
    [
      "/jobs",
      "runner.steps",
      '{"key":"k","units":5,"runner":{"steps":0,"stepUnits":1,"stepMs":20}}',
      1,
      RUNNER_STEPS_MAX,
    ],
    [`/jobs/${UNKNOWN_ID}/charge`, "step", '{"step":0,"units":5,"fence":1}', 1, UNITS_MAX],
    [`/jobs/${UNKNOWN_ID}/charge`, "units", '{"step":1,"units":-5,"fence":1}', 0, UNITS_MAX],
    [`/jobs/${UNKNOWN_ID}/extend`, "units", '{"units":0.1,"fence":1}', 1, UNITS_MAX],
    [`/jobs/${UNKNOWN_ID}/settle`, "usedUnits", '{"outcome":"failed","usedUnits":1e16}', 0, UNITS_MAX],
    [`/accounts/${UNKNOWN_ID}/limits`, "limitUnits", '{"limitUnits":-1}', 0, UNITS_MAX],
  ])("%s %s in %s", async (path, field, json, minimum, maximum) => {
    const answer = await api.call(path, { method: "POST", raw: json, headers: JSON_TYPE });
    expect(answer.status).toBe(400);
    expect(answer.json).toMatchObject({
      code: "out_of_range",
      field,
      minimum,
      maximum,
      errors: [{ path: field, message: `Must be a whole number from ${minimum} to ${maximum}.` }],
    });
    expect(api.convex.calls).toEqual([]);
  });

  test.each([UNITS_MAX, 1])("%d units are accepted unchanged", async (units) => {
    const { own } = await openAccount();
    expect(await own("POST /jobs", { key: "k", units })).toMatchObject({
      status: 201,
      job: { requestedUnits: units },
    });
  });

  test("if the body has another error too, the code is invalid instead", async () => {
    const answer = await api.call("/jobs", { method: "POST", body: { key: 5, units: -1 } });
    expect(answer.json.code).toBe("invalid");
  });

  test.each([
    ["1.0", 1],
    ["1e3", 1000],
    ["-0", 0],
    ["5.50e1", 55],
  ])("an integer written as %s is accepted as that integer", async (written, units) => {
    const { own, call, calls } = await openAccount();
    const { job } = await own("POST /jobs", goodBody);
    const raw = `{"step":1,"units":${written},"fence":1}`;
    const answer = await call(`/jobs/${job.id}/charge`, { method: "POST", raw, headers: JSON_TYPE });
    expect(answer.status).toBe(200);
    expect(calls().at(-1)?.args).toMatchObject({ units });
  });
});

describe("a cycle anchor", () => {
  test.each(["2026-01-31", "2026-01-31T23:30+11:00", "2026-01-31T23:30:05.123456789Z"])(
    "may be written as %s, and is passed to the backend unchanged",
    async (cycleAnchor) => {
      const { operator, calls } = await openAccount();
      expect((await operator("POST /accounts", { name: "A", cycleAnchor })).status).toBe(201);
      expect(calls()).toMatchObject([{ args: { cycleAnchor } }]);
    },
  );

  test.each(["2026-01-31T23:30", "2026-02-31", "2026-13-01", "31.01.2026", "tomorrow", ""])(
    "may not be %j",
    async (cycleAnchor) => {
      const answer = await api.call("/accounts", { method: "POST", body: { name: "A", cycleAnchor } });
      expect(answer.status).toBe(400);
      expect(answer.json.errors[0].path).toBe("cycleAnchor");
    },
  );

  test("that the backend cannot parse is rejected as invalid", async () => {
    const { operator } = await openAccount();
    const detail = "cycleAnchor has an invalid time or UTC offset.";
    const problem = await operator("POST /accounts", { name: "A", cycleAnchor: "2026-01-31T25:00Z" });
    expect(problem).toMatchObject({ status: 400, code: "invalid", detail });
  });
});

test("a cursor that Convex does not recognize returns 400 and names the parameter", async () => {
  const { call } = await openAccount();
  const answer = await call("/events?cursor=abc");
  expect(answer.status).toBe(400);
  expect(answer.json).toMatchObject({ code: "invalid", errors: [{ path: "cursor" }] });
});

describe("a body that is not JSON returns 400 invalid", () => {
  test.each([
    ["text that breaks off", '{"key": "k", "units":', JSON_TYPE],
    ["NaN, which JSON cannot carry", '{"key": "k", "units": NaN}', JSON_TYPE],
    ["two values", '{"key": "k", "units": 1} {}', JSON_TYPE],
    ["no body", "", JSON_TYPE],
    ["no content type", JSON.stringify(goodBody), { "content-type": "" }],
    ["a form", "key=k&units=1", { "content-type": "application/x-www-form-urlencoded" }],
    ["JSON sent as text", JSON.stringify(goodBody), { "content-type": "text/plain" }],
  ])("%s", async (_name, raw, headers) => {
    const answer = await api.call("/jobs", { method: "POST", raw, headers });
    expect(answer.status).toBe(400);
    expect(answer.json).toMatchObject({ code: "invalid", errors: [{ path: "" }] });
    expect(api.convex.calls).toEqual([]);
  });

  test("bytes that are not UTF-8", async () => {
    const raw = new Uint8Array([0x7b, 0x22, 0xff, 0xfe, 0x22, 0x7d]);
    const answer = await api.call("/jobs", { method: "POST", raw, headers: JSON_TYPE });
    expect(answer.status).toBe(400);
    expect(answer.json.code).toBe("invalid");
  });

  test.each(["/jobs", "/links/import"])("a gzip body for %s returns 415", async (path) => {
    const headers = {
      "content-type": path === "/jobs" ? "application/json" : "text/csv",
      "content-encoding": "gzip",
    };
    const { call } = await openAccount();
    const answer = await call(path, { method: "POST", raw: gzipSync("{}"), headers });
    expect([answer.status, answer.json.code]).toEqual([415, "unsupported_encoding"]);
  });

  test("a charset in the content type is accepted", async () => {
    const { call } = await openAccount();
    const headers = { "content-type": "application/json; charset=utf-8" };
    const answer = await call("/jobs", { method: "POST", body: goodBody, headers });
    expect(answer.status).toBe(201);
  });
});

describe("a body over 64 KB returns 413", () => {
  const padded = (bytes: number): string => JSON.stringify(goodBody).padEnd(bytes, " ");

  test("exactly 64 KB is accepted", async () => {
    const { call } = await openAccount();
    const answer = await call("/jobs", {
      method: "POST",
      raw: padded(BODY_BYTES_MAX),
      headers: JSON_TYPE,
    });
    expect(answer.status).toBe(201);
  });

  test("one more byte is rejected", async () => {
    const raw = padded(BODY_BYTES_MAX + 1);
    const answer = await api.call("/jobs", { method: "POST", raw, headers: JSON_TYPE });
    expect(answer.status).toBe(413);
    expect(answer.json).toMatchObject({ code: "too_large", maximumBytes: BODY_BYTES_MAX });
  });

  test("an oversized Content-Length is rejected before the body is read", async () => {
    let pulls = 0;
    const raw = new ReadableStream(
      {
        pull: (controller) => {
          pulls += 1;
          controller.enqueue(new Uint8Array(1024));
        },
      },
      { highWaterMark: 0 },
    );
    const headers = { ...JSON_TYPE, "content-length": "10000000" };
    const answer = await api.call("/jobs", { method: "POST", raw, headers });
    expect(answer.status).toBe(413);
    expect(pulls).toBe(0);
  });

  test("an endless body without a length is cut off soon after the maximum", async () => {
    let sentBytes = 0;
    let isCancelled = false;
    const raw = new ReadableStream({
      pull: (controller) => {
        sentBytes += 1024;
        controller.enqueue(new Uint8Array(1024).fill(0x20));
      },
      cancel: () => {
        isCancelled = true;
      },
    });
    const answer = await api.call("/jobs", { method: "POST", raw, headers: JSON_TYPE });
    expect(answer.status).toBe(413);
    expect(sentBytes).toBeLessThan(2 * BODY_BYTES_MAX);
    expect(isCancelled).toBe(true);
  });
});

describe("query parameters are validated", () => {
  test.each([
    ["/jobs?limit=0", "limit"],
    ["/jobs?limit=101", "limit"],
    ["/jobs?limit=ten", "limit"],
    ["/jobs?limit=1.5", "limit"],
    ["/jobs?status=asleep", "status"],
    ["/jobs?cursor=", "cursor"],
    ["/jobs?page=2", "page"],
    ["/jobs?kind=a&kind=b", "kind"],
    ["/usage?cycle=2026-10", "cycle"],
  ])("%s", async (path, field) => {
    const answer = await api.call(path);
    expect(answer.status).toBe(400);
    expect(answer.json).toMatchObject({ code: "invalid", errors: [{ path: field }] });
    expect(api.convex.calls).toEqual([]);
  });
});

describe("an unknown path or method", () => {
  test.each([
    ["GET", "/nothing"],
    ["GET", ""],
    ["GET", "/jobs/"],
    ["GET", "/jobs/not-an-id"],
    ["GET", "/jobs/%00"],
    ["GET", `/jobs/${UNKNOWN_ID}/nothing`],
    ["POST", "/jobs/short/charge"],
    ["GET", `/jobs/${UNKNOWN_ID.toUpperCase()}`],
  ])("%s %s returns a 404 problem", async (method, path) => {
    const answer = await api.call(path, { method });
    expect(answer.status).toBe(404);
    expect(answer.json).toMatchObject({ code: "not_found", type: "urn:holdfast:problem:not_found" });
    expect(api.convex.calls).toEqual([]);
  });

  test.each([
    ["DELETE", "/jobs", "GET, HEAD, OPTIONS, POST"],
    ["GET", "/jobs/preview", "OPTIONS, POST"],
    ["POST", "/usage", "GET, HEAD, OPTIONS"],
    ["PUT", `/jobs/${UNKNOWN_ID}`, "GET, HEAD, OPTIONS"],
    ["GET", `/accounts/${UNKNOWN_ID}/limits`, "DELETE, OPTIONS, POST, PUT"],
  ])("%s %s returns 405 with the allowed methods", async (method, path, allow) => {
    const answer = await api.call(path, { method });
    expect(answer.status).toBe(405);
    expect(answer.headers.get("allow")).toBe(allow);
    expect(answer.json.code).toBe("method_not_allowed");
  });

  test("OPTIONS returns the allowed methods", async () => {
    const answer = await api.call("/jobs", { method: "OPTIONS", key: null });
    expect(answer.status).toBe(204);
    expect(answer.headers.get("allow")).toBe("GET, HEAD, OPTIONS, POST");
  });

  test("HEAD is GET without the body", async () => {
    const { own, call } = await openAccount();
    const { job } = await own("POST /jobs", goodBody);
    const answer = await call(`/jobs/${job.id}`, { method: "HEAD" });
    expect(answer.status).toBe(200);
    expect(answer.text).toBe("");
  });
});
