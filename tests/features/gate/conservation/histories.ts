import * as fc from "fast-check";
import type { History, Step } from "./play.ts";
import { MEMBERS, SHAPES } from "./shapes.ts";

const units = fc.constantFrom(1, 2);
const member = fc.constantFrom(...MEMBERS, MEMBERS[0]!);
const job = fc.nat(2);
const hold = fc.tuple(fc.constant("hold"), units, member);
const use = fc.tuple(fc.constant("use"), units, member);
const pack = fc.tuple(fc.constant("pack"), units, fc.constantFrom("expires", undefined));
const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 3, arbitrary: hold },
  { weight: 3, arbitrary: use },
  { weight: 3, arbitrary: fc.constant(["wait"] as const) },
  { weight: 2, arbitrary: fc.tuple(fc.constant("settle"), fc.nat(2), job) },
  { weight: 2, arbitrary: fc.constant(["expire"] as const) },
  { weight: 1, arbitrary: fc.tuple(fc.constant("extend"), units, job) },
  { weight: 1, arbitrary: pack },
);

/** Each history opens with a hold, a pack and more work in some order, because little can go wrong without them. */
const opening = fc
  .tuple(hold, pack, fc.oneof(hold, use))
  .chain((steps) => fc.constantFrom<Step[]>(steps, steps, [steps[1], steps[0], steps[2]]));

export const histories: fc.Arbitrary<History> = fc.record({
  shape: fc.constantFrom(...(Object.keys(SHAPES) as History["shape"][])),
  cycleEndHour: fc.constantFrom(-1, 0, 1),
  steps: fc.tuple(opening, fc.array(step, { maxLength: 8, size: "max" })).map((parts) => parts.flat()),
});
