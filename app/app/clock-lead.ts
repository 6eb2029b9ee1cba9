import type { JobView } from "../../lib/rules/gate/job-view.ts";

type Leased = Pick<JobView, "id" | "leaseMs" | "leaseExpiresAtMs">;

/**
 * By how much the reader's clock is ahead of the server's. No answer carries the server's time, but a lease that is
 * renewed while somebody looks does: it was renewed just now, for as long as the job's leases are.
 */
export class ClockLead {
  #leases: ReadonlyMap<string, number> = new Map();
  #leadMs: number | null = null;

  /** `running`: the jobs as they were told at `nowMs` of the reader's clock. 0 until anything is known. */
  see(running: readonly Leased[], nowMs: number): number {
    for (const { id, leaseMs, leaseExpiresAtMs } of running) {
      const before = this.#leases.get(id);
      if (before === undefined || leaseExpiresAtMs <= before) continue;
      // News that was late on its way makes the lead look larger, never smaller.
      const leadMs = nowMs - (leaseExpiresAtMs - leaseMs);
      this.#leadMs = Math.min(this.#leadMs ?? leadMs, leadMs);
    }
    this.#leases = new Map(running.map(({ id, leaseExpiresAtMs }) => [id, leaseExpiresAtMs]));
    return this.#leadMs ?? 0;
  }

  /** Nobody looks any more: a lease that is renewed from here on was not renewed just now when it is seen again. */
  lookAway(): void {
    this.#leases = new Map();
  }
}
