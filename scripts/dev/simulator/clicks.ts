import type { RandomChoices } from "./chance.ts";
import { NoResponseError, isConflict } from "./deployment.ts";
import { SERVER_SECRET } from "./server.ts";
import type { SimulatedWorld } from "./world.ts";

export interface SimulatedShortLink {
  readonly linkId: string;
  readonly accountId: string;
  readonly sinceMs: number;
}

const BATCH_MAX = 12;
/** The longest time that a click waits in the web process's spool. Most wait only a moment. */
const LATE_MS_MAX = 90_000;
const RETRY_MS_MAX = 3_000;

const CLASSES = { billable: 10, bot: 1, head: 1, prefetch: 1 } as const;

/**
 * Records a batch of clicks, and retries with the same keys until every click is acknowledged. A step with several
 * batches passes `part`, which keeps their keys apart.
 */
export async function recordClicks(
  world: SimulatedWorld,
  link: SimulatedShortLink,
  step: number,
  chance: RandomChoices,
  part?: { readonly firstIndex: number; readonly count: number },
): Promise<void> {
  const lateMs = chance.happens(0.15) ? chance.below(LATE_MS_MAX) : chance.below(200);
  // A click cannot be older than its link.
  const atMs = Math.max(link.sinceMs, Math.floor(world.clock.nowMs()) - lateMs);
  const clicks = Array.from({ length: part?.count ?? chance.between(1, BATCH_MAX) }, (_, index) => ({
    key: `${step.toString(16).padStart(16, "0")}${((part?.firstIndex ?? 0) + index).toString(16).padStart(16, "0")}`,
    linkId: link.linkId,
    accountId: link.accountId,
    atMs: atMs + index,
    served: "target",
    class: chance.weighted(CLASSES),
    rule: "simulated",
    referrer: null,
    agent: "simulated",
  }));
  const senders = chance.happens(0.2) ? 2 : 1;
  await Promise.all(Array.from({ length: senders }, () => send(world, link, clicks, chance)));
}

async function send(
  world: SimulatedWorld,
  { linkId, accountId }: SimulatedShortLink,
  clicks: readonly { readonly key: string }[],
  chance: RandomChoices,
): Promise<void> {
  let left = clicks;
  while (left.length > 0) {
    try {
      const args = { serverSecret: SERVER_SECRET, linkId, accountId, clicks: left };
      const result = await world.server.once<Written>("mutation", "clicks:record", args);
      if (result.kind === "refused") throw new Error(`clicks were refused: ${result.reason}`);
      for (const { key } of left.slice(0, result.count)) world.checks.expectDurable("entries", "key", key);
      left = left.slice(result.count);
    } catch (error) {
      if (!(error instanceof NoResponseError) && !isConflict(error)) throw error;
      await world.server.machine.sleep(chance.share() * RETRY_MS_MAX);
    }
  }
  world.trace.note(`${clicks.length} clicks recorded`);
}

type Written = { kind: "written"; count: number } | { kind: "refused"; reason: string };
