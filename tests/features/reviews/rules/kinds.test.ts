import { expect, test } from "vitest";
import { detailOf } from "../../../../lib/rules/reviews/kinds.ts";

const FRAMES = "\n    at handler (../convex/a.ts:1:2)\n    at async run (../convex/b.ts:3:4)\n";

test.each(["stripe_sync_failed", "import_not_scheduled"] as const)("%s shows no stack trace", (kind) => {
  const describe = (error: string): string => detailOf(kind, { key: "pro", error });
  expect(describe(`Too many reads${FRAMES}`)).toBe(describe("Too many reads"));
});
