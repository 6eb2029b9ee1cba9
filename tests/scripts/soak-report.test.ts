import { expect, test } from "vitest";
import { headline, type SoakResult } from "../../scripts/soak/report.ts";

const RESULT: SoakResult = {
  date: "2026-12-17",
  commit: "aaaaaaa",
  machine: { cpu: "a processor", cores: 2, node: "v20.20.2" },
  minutes: 10.8,
  minutesAsked: 10,
  days: 100,
  scale: 18_000,
  rounds: 100,
  answered: { jobs: 1, refused: 0, repeated: 0, clicks: 1, reminders: 1, failed: 0, faults: [] },
  meters: 52,
  lateMeters: 3,
  reviews: [],
  budgets: 1,
  growth: [],
  overdueHours: {},
  answerMs: { first: 1, last: 1 },
  faults: [],
};

test("the headline has the simulated and the real duration", () => {
  expect(headline(RESULT)[0]).toContain("100 days in 10.8 minutes");
});

test("it says how many meters differ by late usage", () => {
  expect(headline(RESULT).join("\n")).toContain("3 with late usage");
});
