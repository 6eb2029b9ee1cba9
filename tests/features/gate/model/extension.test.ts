import { afterEach, beforeEach, describe, expect, test } from "vitest";

import { MINUTE_MS } from "../../../../lib/shared/durations.ts";
import { type Backend, createBackend } from "../../../helpers/backend.ts";
import { createTenant, type Tenant } from "../../../helpers/tenant.ts";

/** A minute before October ends. */
const START_MS = Date.UTC(2026, 9, 31, 23, 59);

let backend: Backend;
let tenant: Tenant;
beforeEach(async () => {
  backend = await createBackend({ startMs: START_MS });
  tenant = await createTenant(backend, { limitUnits: 1_000, cycleAnchor: "2026-01-01T00:00:00Z" });
});
afterEach(() => backend.close());

describe("an extension that is sent again", () => {
  test("holds once when it names the hold that it adds to", async () => {
    const job = await tenant.start({ key: "k", units: 100 });
    const ask = { jobId: job.id, units: 50, heldUnits: 100, fence: 1 };
    expect(await tenant.extend(ask)).toMatchObject({ kind: "extended", job: { heldUnits: 150 } });
    expect(await tenant.extend(ask)).toMatchObject({ kind: "extended", job: { heldUnits: 150 } });
    expect(await tenant.usage()).toMatchObject({ heldUnits: 150 });
  });

  test("holds once however late the copy comes, and is answered where there is no room any more", async () => {
    const job = await tenant.start({ key: "k", units: 100 });
    const first = { jobId: job.id, units: 50, heldUnits: 100, fence: 1 };
    await tenant.extend(first);
    await tenant.extend({ jobId: job.id, units: 850, heldUnits: 150, fence: 1 });
    expect(await tenant.extend(first)).toMatchObject({ kind: "extended", job: { heldUnits: 1_000 } });
  });

  test("cannot start from a hold that there never was", async () => {
    const job = await tenant.start({ key: "k", units: 100 });
    expect(await tenant.extend({ jobId: job.id, units: 50, heldUnits: 101, fence: 1 })).toMatchObject({
      kind: "refused",
      refusal: { code: "out_of_range", field: "heldUnits", maximum: 100 },
    });
  });

  test("adds each time when it names none", async () => {
    const job = await tenant.start({ key: "k", units: 100 });
    const ask = { jobId: job.id, units: 50, fence: 1 };
    await tenant.extend(ask);
    expect(await tenant.extend(ask)).toMatchObject({ kind: "extended", job: { heldUnits: 200 } });
  });
});

describe("a job that runs on in the next cycle", () => {
  test("keeps its hold and gets no more from the cycle that is over", async () => {
    const job = await tenant.start({ key: "k", units: 1 });
    const more = { jobId: job.id, units: 10, heldUnits: 1, fence: 1 };
    await tenant.extend(more);
    await backend.advanceMs(MINUTE_MS);
    await tenant.heartbeat({ jobId: job.id, fence: 1 });
    expect(await tenant.extend({ jobId: job.id, units: 989, fence: 1 })).toMatchObject({
      kind: "refused",
      refusal: { code: "cycle_ended", cycle: "2026-10" },
    });
    // What was answered before the border is answered after it.
    expect(await tenant.extend(more)).toMatchObject({ kind: "extended", job: { heldUnits: 11 } });
    expect(await tenant.charge({ jobId: job.id, step: 1, units: 11, fence: 1 })).toMatchObject({
      chargedUnits: 11,
      capped: false,
    });
  });
});
