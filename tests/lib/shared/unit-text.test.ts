import { expect, test } from "vitest";
import { formatAmount } from "../../../lib/shared/unit-text.ts";

test.each([
  [1, "tokens", "1 token"],
  [-1, "tokens", "-1 token"],
  [0, "tokens", "0 tokens"],
  [1_200, "tokens", "1,200 tokens"],
  [1, "API calls", "1 API call"],
  [1, "GPUs", "1 GPU"],
  [1, "queries", "1 query"],
  [1, "searches", "1 search"],
  [1, "movies", "1 movie"],
  [1, "minutes of audio", "1 minute of audio"],
  [1, "SMS", "1 SMS"],
  [1, "access", "1 access"],
  [1, "storage", "1 storage"],
])("%i of %s is written %s", (count, plural, text) => {
  expect(formatAmount(count, plural)).toBe(text);
});
