import { expect, test } from "vitest";

import { whyNotDone } from "../../app/app/jobs/act-words.ts";
import { viewJob } from "../../lib/gate/job-view.ts";
import { makeJob } from "../gate/fixtures.ts";

const job = (fields: Parameters<typeof makeJob>[0]) => viewJob("j", makeJob(fields));

test.each([
  [{ kind: "not_found" }, /not found/],
  [{ kind: "lease_lost", job: job({ status: "expired" }) }, /expired/],
  [{ kind: "lease_lost", job: job({ fence: 3 }) }, /fence 3/],
  [{ kind: "not_running", job: job({ status: "capped" }) }, /capped/],
  [{ kind: "not_running", job: job({}) }, /built-in worker/],
] as const)("a failed action names its cause (%#)", (result, cause) => {
  expect(whyNotDone(result)).toMatch(cause);
});
