import * as fc from "fast-check";
import { expect, test } from "vitest";
import { sizeForRun } from "../../../helpers/size.ts";
import { BASIC_PLANS, histories } from "../job-invariants/histories.ts";
import { INVARIANTS } from "../job-invariants/invariants.ts";
import { ModelCustomer } from "../job-invariants/model.ts";

const SEED = Number(process.env["HOLDFAST_TEST_SEED"] ?? 1);

test.for(Object.entries(INVARIANTS))("%s", ([title, invariant]) => {
  // Each history of this invariant is played 25 times.
  const numRuns = sizeForRun(2000, 20_000) / (title.includes("repeating") ? 5 : 1);
  expect.hasAssertions();
  return fc.assert(
    fc.asyncProperty(histories(BASIC_PLANS), (history) =>
      invariant(async (each) => new ModelCustomer(each), history),
    ),
    { seed: SEED, numRuns, unbiased: true },
  );
});
