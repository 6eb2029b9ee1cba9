import { expect, test } from "vitest";
import { layerError } from "../../scripts/dev/lint/layers.mjs";

test.each([
  ["lib/rules/pricing/a.ts", "lib/rules/gate/b.ts", true],
  ["lib/server/api/a.ts", "lib/server/b.ts", true],
  ["lib/server/a.ts", "convex/_generated/api", true],
  ["lib/rules/billing/a.ts", "lib/rules/pricing/b.ts", false],
  ["lib/rules/links/import/a.ts", "lib/rules/gate/b.ts", false],
  ["lib/unlisted/a.ts", "lib/shared/b.ts", false],
  ["lib/server/a.ts", "lib/unlisted/b.ts", false],
  ["lib/rules/unlisted/a.ts", "lib/rules/gate/b.ts", false],
  ["lib/providers/stripe/a.ts", "lib/rules/gate/b.ts", true],
  ["lib/rules/inbox/a.ts", "lib/providers/kinde/b.ts", false],
  ["lib/providers/kinde/a.ts", "lib/providers/stripe/b.ts", false],
  ["lib/emulators/kinde/a.ts", "lib/providers/kinde/b.ts", true],
  ["lib/emulators/stripe/a.ts", "lib/shared/b.ts", true],
  ["lib/emulators/stripe/a.ts", "lib/rules/pricing/b.ts", false],
  ["lib/local-convex/a.ts", "lib/rules/gate/b.ts", false],
  ["lib/server/a.ts", "lib/local-convex/b.ts", false],
  ["lib/doctor/a.ts", "lib/emulators/stripe/b.ts", false],
  ["app/ops/a.tsx", "lib/emulators/kinde/b.ts", false],
  ["convex/model/gate/a.ts", "lib/testing/b", false],
  ["scripts/stack/a.ts", "lib/local-convex/b.ts", true],
  ["scripts/stack/a.ts", "scripts/dev/bench/b.ts", false],
  ["scripts/dev/bench/a.ts", "scripts/dev/simulator/b.ts", true],
  ["convex/model/gate/a.ts", "convex/model/pricing/b", true],
  ["convex/model/pricing/a.ts", "convex/model/gate/b", false],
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
