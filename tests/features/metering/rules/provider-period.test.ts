import { expect, test } from "vitest";
import {
  alignmentFor,
  type PeriodSequence,
  sequenceOf,
} from "../../../../lib/rules/metering/provider-period.ts";

const at = (time: string): number => Date.parse(`2027-${time}${time.includes("T") ? "Z" : ""}`);
const cycleAnchorMs = at("03-05");

test.each<[string, start: string, end: string, now: string, expected: [kind: string, anchor: string] | null]>(
  [
    ["matches the cycle", "04-05", "05-05", "04-10", null],
    ["starts a day after the cycle", "04-06", "05-06", "04-10", null],
    ["is not renewed yet", "03-20", "04-20", "04-21", null],
    ["starts within the cycle", "04-03", "05-03", "04-04", ["restart", "04-03"]],
    ["starts by a clock that is seconds ahead", "04-03", "05-03", "04-02T23:59:50", ["restart", "04-03"]],
    ["starts tomorrow", "04-03", "05-03", "04-02", null],
    ["is found in the next cycle", "04-03", "05-03", "04-10", ["shorten", "04-03"]],
    ["is anchored on the 30th", "04-30", "05-30", "05-01", ["restart", "04-30"]],
    ["is anchored on the 31st", "04-30", "05-31", "05-01", ["restart", "05-31"]],
    ["ends in February", "01-31", "02-28", "02-01", ["restart", "01-31"]],
    ["starts at a change but keeps its end", "04-20", "05-05", "04-21", null],
    ["lasts a week", "04-10", "04-17", "04-11", null],
  ],
)("with cycles from the 5th, a period that %s", (_name, start, end, now, expected) => {
  expect(alignmentFor({ cycleAnchorMs }, { startMs: at(start), endMs: at(end) }, at(now))).toEqual(
    expected && { kind: expected[0], anchorMs: at(expected[1]) },
  );
});

test.each([
  ["03-27T20:00", "03-28T09:00", "04-28T09:00", undefined],
  ["03-28T20:00", "03-29T09:00", "04-29T09:00", "restart"],
  ["03-30T20:00", "03-30T21:00", "04-30T21:00", undefined],
  ["03-31T20:00", "04-01T09:00", "05-01T09:00", undefined],
  ["03-31T20:00", "04-30T21:00", "05-31T21:00", undefined],
  ["03-31T20:00", "04-30T21:00", "05-30T21:00", "restart"],
])(
  "cycles from %s restart for a period from %s to %s only if they would drift apart",
  (anchor, start, end, kind) => {
    const period = { startMs: at(start), endMs: at(end) };
    expect(alignmentFor({ cycleAnchorMs: at(anchor) }, period, at(start))?.kind).toBe(kind);
  },
);

test.each<[string, string, PeriodSequence, [kind: string, anchor: string] | null]>([
  ["04-05", "04-19", "first", ["shorten", "04-19"]],
  ["04-05", "05-06", "first", ["shorten", "05-06"]],
  ["04-10", "04-17", "first", ["restart", "04-17"]],
  ["04-10", "05-05", "first", null],
  ["04-05", "05-05T01:00", "first", null],
  ["04-06", "05-06", "early", ["restart", "04-06"]],
])(
  "with cycles from the 5th, a period from %s to %s that is %s gives %j",
  (start, end, sequence, expected) => {
    expect(
      alignmentFor({ cycleAnchorMs }, { startMs: at(start), endMs: at(end) }, at("04-11"), sequence),
    ).toEqual(expected && { kind: expected[0], anchorMs: at(expected[1]) });
  },
);

test("a first period of a year is not a trial", () => {
  const year = { startMs: at("04-10"), endMs: Date.parse("2028-04-10") };
  expect(alignmentFor({ cycleAnchorMs }, year, at("04-11"), "first")).toBeNull();
});

test.each<[start: string, end: string | null, next: string, PeriodSequence]>([
  ["04-05", "05-05", "04-05", "regular"],
  ["04-05", "05-05", "05-04T23:59:30", "regular"],
  ["04-05", "05-05", "04-19", "early"],
  ["04-06", null, "04-05", "first"],
  ["04-06", null, "04-19", "early"],
])("after a period from %s to %s, one from %s is %s", (start, end, next, sequence) => {
  const known = { startMs: at(start), endMs: end === null ? null : at(end) };
  expect(sequenceOf(known, { startMs: at(next), endMs: at("06-01") })).toBe(sequence);
});

test("a stale period from before the last restart changes nothing", () => {
  const schedule = {
    cycleAnchorMs: at("04-20"),
    cycleRestarts: [{ atMs: at("04-20"), anchorMs: cycleAnchorMs }],
  };
  expect(alignmentFor(schedule, { startMs: at("04-10"), endMs: at("05-10") }, at("04-21"))).toBeNull();
});
