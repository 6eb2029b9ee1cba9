import { expect, test } from "vitest";
import { layerError } from "../../scripts/lint/layers.mjs";

test.each([
  ["lib/pricing/a.ts", "lib/gate/b.ts", true],
  ["lib/server/api/a.ts", "lib/server/b.ts", true],
  ["lib/server/a.ts", "convex/_generated/api", true],
  ["lib/billing/a.ts", "lib/pricing/b.ts", false],
  ["lib/links/import/a.ts", "lib/gate/b.ts", false],
  ["lib/unlisted/a.ts", "lib/shared/b.ts", false],
  ["lib/server/a.ts", "lib/unlisted/b.ts", false],
  ["convex/model/gate/a.ts", "convex/model/terms/b", true],
  ["convex/model/terms/a.ts", "convex/model/gate/b", false],
  ["convex/billing/a.ts", "convex/model/gate/b", true],
  ["convex/billing/a.ts", "convex/schema", true],
  ["convex/billing/a.ts", "convex/billing/b", false],
  ["convex/billing/a.ts", "convex/models", false],
  ["convex/a.ts", "convex/billing/b", false],
  ["convex/model/gate/a.ts", "convex/billing/b", false],
  ["convex/tables/a.ts", "convex/model/gate/b", false],
])("%s may import %s: %s", (file, target, isAllowed) => {
  expect(layerError(file, target) === null).toBe(isAllowed);
});
