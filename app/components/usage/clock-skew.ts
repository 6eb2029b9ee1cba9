import type { JobView } from "../../../lib/rules/gate/job-view.ts";

type Leased = Pick<JobView, "id" | "leaseMs" | "leaseExpiresAtMs">;

/**
 * Estimates how far the browser's clock is ahead of the server's. No response carries the server's time, so the
 * estimate uses job leases. When a live query shows that a lease was just renewed, the server's time is the lease's new
 * expiry minus the lease duration.
 */
export class ClockSkewEstimator {
  #leases: ReadonlyMap<string, number> = new Map();
  #leadMs: number | null = null;

  /** Records the running jobs as received at `nowMs`, in browser time. Returns the estimate, or 0 until there is one. */
  observe(running: readonly Leased[], nowMs: number): number {
    for (const { id, leaseMs, leaseExpiresAtMs } of running) {
      const before = this.#leases.get(id);
      if (before === undefined || leaseExpiresAtMs <= before) continue;
      // Network delay can only inflate the estimate, so the smallest value is the most accurate.
      const leadMs = nowMs - (leaseExpiresAtMs - leaseMs);
      this.#leadMs = Math.min(this.#leadMs ?? leadMs, leadMs);
    }
    this.#leases = new Map(running.map(({ id, leaseExpiresAtMs }) => [id, leaseExpiresAtMs]));
    return this.#leadMs ?? 0;
  }

  /**
   * Forgets the leases when the page stops watching them. Otherwise a renewal from that gap would later look as if it
   * had just happened.
   */
  forgetLeases(): void {
    this.#leases = new Map();
  }
}
