"use client";

import { TimeUntil } from "../../components/ui/time.tsx";
import { useUsage } from "../../components/usage/use-usage.ts";

/**
 * The advice for a job that was refused because the customer's other jobs hold the quota. It shows the text `next`, and
 * the time at which the earliest lease expires. That time comes from a live query, because the time stored in the
 * refusal is outdated as soon as a lease is renewed.
 */
export function HeldQuotaAdvice({ next }: { next: string }) {
  const usage = useUsage();
  if (usage === undefined) return next;
  // Skip jobs that were admitted in another cycle, because they hold no units of this cycle.
  const leases = usage.running
    .filter(({ cycle }) => cycle === usage.cycle.name)
    .map(({ leaseExpiresAtMs }) => leaseExpiresAtMs);
  if (leases.length === 0) return "Those jobs have ended. Try again.";
  return (
    <>
      {next} The earliest lease expires <TimeUntil ms={Math.min(...leases)} over="shortly" /> unless it is
      renewed.
    </>
  );
}
