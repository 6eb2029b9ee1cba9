import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { addCustomer, controlCaller, machineCaller, type Caller, type Customer } from "./calls.ts";
import { openEmulator, type TestEmulator } from "./emulator-server.ts";

const PATH = "/api/v1/billing/meter_usage";

let emulator: TestEmulator;
let call: Caller;
let customer: Customer;
beforeEach(async () => {
  emulator = await openEmulator();
  call = await machineCaller(emulator.url);
  // Cycles of this customer start on the 5th at 09:00 UTC.
  customer = await addCustomer(emulator.url, "grace@example.com");
});
afterEach(() => emulator.close());

function write(value: unknown, change: Record<string, unknown> = {}, agreementId = customer.agreementId) {
  return call(PATH, {
    customer_agreement_id: agreementId,
    billing_feature_code: "tokens",
    meter_value: value,
    meter_type_code: "absolute",
    ...change,
  });
}

async function read(query = "", agreementId = customer.agreementId) {
  const { json } = await call(`${PATH}?customer_agreement_id=${agreementId}&feature_code=tokens${query}`);
  return json as {
    current_usage?: number;
    units_granted?: number;
    meter_usages: Record<string, string | number | null>[];
    has_more: boolean;
  };
}

describe("writing usage", () => {
  test("a value can be a number", async () => {
    expect((await write(5)).json.current_usage).toBe(5);
  });

  test("absolute sets the total, delta adds to it, and each write creates a record", async () => {
    expect((await read()).current_usage).toBe(0);
    const { json } = await write("100");
    const id = (await read()).meter_usages[0]!["id"];
    const granted = { units_granted: 10_000, current_usage: 100 };
    expect(json).toEqual({ message: "Success", code: "OK", id, ...granted });
    expect(await read()).toMatchObject({
      customer_agreement_id: customer.agreementId,
      feature_code: "tokens",
      ...granted,
    });
    await write("7", { meter_type_code: "delta" });
    expect((await read()).current_usage).toBe(107);
    await write("-2", { meter_type_code: "delta" });
    await write("50");
    const { current_usage, meter_usages } = await read();
    expect(current_usage).toBe(50);
    const told = ["meter_type_code", "meter_value", "current_cycle_absolute_usage"];
    expect(meter_usages.map((record) => told.map((field) => record[field]))).toEqual([
      ["absolute", 50, 50],
      ["delta", -2, 105],
      ["delta", 7, 107],
      ["absolute", 100, 100],
    ]);
    expect(meter_usages[0]).toMatchObject({ meter_usage_timestamp: "2026-10-05T09:00:00.000Z" });
  });

  test("the largest safe integer is returned exactly", async () => {
    await write("9007199254740991");
    expect((await read()).current_usage).toBe(9007199254740991);
    expect((await write("1", { meter_type_code: "delta" })).status).toBe(400);
  });

  test("each feature and agreement has its own meter", async () => {
    await write("5");
    await write("9", { billing_feature_code: "clicks" });
    const other = await addCustomer(emulator.url, "other@example.com");
    expect((await read()).current_usage).toBe(5);
    expect((await read("", other.agreementId)).current_usage).toBe(0);
  });
});

describe("cycles", () => {
  test("a new cycle starts at 0 on the sign-up day, and late usage counts in it", async () => {
    await write("100");
    emulator.moveTo("2026-11-05T08:59:59.999Z");
    expect((await read()).current_usage).toBe(100);
    emulator.moveTo("2026-11-05T09:00:00Z");
    expect((await read()).current_usage).toBe(0);
    await write("3", { meter_type_code: "delta" });
    expect((await read()).current_usage).toBe(3);
    expect((await read()).meter_usages).toHaveLength(1);
    const all = (await read("&all_cycles=true")).meter_usages;
    expect(all.map((record) => record["current_cycle_absolute_usage"])).toEqual([3, 100]);
  });

  test("a backdated write creates its own record and does not change the live total", async () => {
    await write("100");
    emulator.moveTo("2026-11-20T00:00:00Z");
    await write("40");
    expect((await write("500", { meter_usage_timestamp: "2026-10-30T12:00:00Z" })).status).toBe(200);
    expect((await read()).current_usage).toBe(40);
    expect((await read()).meter_usages).toHaveLength(1);
    const [backdated, ...rest] = (await read("&all_cycles=true")).meter_usages;
    expect(rest).toHaveLength(2);
    expect(backdated).toMatchObject({
      meter_value: 500,
      meter_usage_timestamp: "2026-10-30T12:00:00.000Z",
      current_cycle_absolute_usage: null,
    });
  });

  test("a timestamp earlier in the current cycle changes the live total, in any offset format", async () => {
    emulator.moveTo("2026-10-20T00:00:00Z");
    await write("8", { meter_usage_timestamp: "2026-10-06T11:00:00+11" });
    const { current_usage, meter_usages } = await read();
    expect(current_usage).toBe(8);
    expect(meter_usages[0]!["meter_usage_timestamp"]).toBe("2026-10-06T00:00:00.000Z");
  });

  test("records are returned in pages", async () => {
    for (let index = 1; index <= 12; index += 1) await write(String(index));
    const first = await read();
    expect([first.meter_usages.length, first.has_more, first.current_usage]).toEqual([10, true, 12]);
    const second = await read(`&starting_after=${first.meter_usages.at(-1)!["id"]}`);
    expect([second.meter_usages.length, second.has_more, second.current_usage]).toEqual([2, false, 12]);
  });
});

describe("a plan change", () => {
  test("starts the new agreement's meter at 0, and the old meter accepts only usage from before its end", async () => {
    await write("100");
    emulator.moveTo("2026-10-10T00:00:00Z");
    const changed = await controlCaller(emulator.url)(`/control/users/${customer.userId}/plan`, {
      planKey: "customer_pro_plan",
    });
    const newId: string = changed.json.agreement.id;
    expect((await read("", newId)).current_usage).toBe(0);
    const late = await write("120");
    expect([late.status, late.json.errors[0].code]).toEqual([400, "AGREEMENT_ENDED"]);
    expect((await write("110", { meter_usage_timestamp: "2026-10-09T00:00:00Z" })).status).toBe(200);
    // An ended billing agreement has no current total, but its records still show the last total.
    const old = await read();
    expect(old).not.toHaveProperty("current_usage");
    expect(old.meter_usages[0]).toMatchObject({ current_cycle_absolute_usage: 110 });
    expect((await write("1", {}, newId)).status).toBe(200);
  });
});

describe("strict mode rejects", () => {
  test.each([
    ["a total of 0", { meter_value: "0" }, "METER_VALUE_INVALID"],
    [
      "the non-numeric value from the specification's example",
      { meter_value: "pro_gym" },
      "METER_VALUE_INVALID",
    ],
    ["a fraction", { meter_value: "1.5" }, "METER_VALUE_INVALID"],
    ["a number past 2^53 - 1", { meter_value: "9007199254740992" }, "METER_VALUE_INVALID"],
    ["a negative total", { meter_value: "-1" }, "METER_VALUE_INVALID"],
    [
      "a delta that makes the total negative",
      { meter_value: "-1", meter_type_code: "delta" },
      "METER_VALUE_INVALID",
    ],
    ["no type", { meter_type_code: undefined }, "METER_TYPE_INVALID"],
    ["an unknown type", { meter_type_code: "total" }, "METER_TYPE_INVALID"],
    ["a feature that is not in the plan", { billing_feature_code: "storage" }, "FEATURE_NOT_METERED"],
    ["no feature", { billing_feature_code: undefined }, "INVALID_REQUEST"],
    [
      "a timestamp without an offset",
      { meter_usage_timestamp: "2026-10-05T09:00:00" },
      "METER_USAGE_TIMESTAMP_INVALID",
    ],
    [
      "a timestamp of a later cycle",
      { meter_usage_timestamp: "2026-11-05T09:00:00Z" },
      "METER_USAGE_TIMESTAMP_IN_FUTURE",
    ],
  ])("%s", async (_, change, code) => {
    const reply = await write("1", change);
    expect([reply.status, reply.json.errors[0].code]).toEqual([400, code]);
    expect((await read("&all_cycles=true")).meter_usages).toEqual([]);
  });

  test("an unknown agreement, with 404", async () => {
    expect((await write("1", {}, "agreement_0")).status).toBe(404);
  });

  test("what lenient mode accepts: a missing type, which means absolute", async () => {
    const lenient = await openEmulator({ env: { KINDE_EMULATOR_STRICT: "off" } });
    call = await machineCaller(lenient.url);
    customer = await addCustomer(lenient.url, "a@example.com");
    expect((await write("5", { meter_type_code: undefined })).status).toBe(200);
    expect((await read()).current_usage).toBe(5);
    await lenient.close();
  });
});
