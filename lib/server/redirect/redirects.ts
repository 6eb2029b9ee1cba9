import type { LogEvent } from "../deps.ts";
import type { WriteClicks } from "./click.ts";
import { createClickWriter, type ClickMetrics } from "./click-writer.ts";
import { createRedirectHandler, type RedirectDeps, type RedirectRequest } from "./handler.ts";
import { createLinkCache, type LinkCache } from "./link-cache.ts";
import type { ReadLink } from "./link.ts";
import type { PlainResponse } from "../http/messages.ts";
import { RETRY_DISK_MS, Spool, type SpoolState } from "./spool.ts";
import type { After } from "./timers.ts";
import { createClickThrottle, type ThrottleOptions } from "./click-throttle.ts";

export interface SpoolPlace {
  /** A folder on a disk of this machine, shared by its processes and by nobody else. */
  readonly folder: string;
  /** Answers wait for the disk, so that a loss of power loses no answered click either. */
  readonly fsync: boolean;
}

export interface RedirectsOptions {
  readonly readLink: ReadLink;
  readonly writeClicks: WriteClicks;
  readonly classify: RedirectDeps["classify"];
  readonly throttle: Pick<ThrottleOptions, "clicksPerHour" | "isExempt" | "writeTally">;
  readonly isAllowedTarget: RedirectDeps["isAllowedTarget"];
  /** Null where there is no disk. */
  readonly spool: SpoolPlace | null;
  /** Without a spool, redirect before the click is recorded. An outage then loses clicks instead of redirects. */
  readonly allowsLoss?: boolean;
  readonly waitUntil?: (work: Promise<void>) => void;
  readonly nowMs: () => number;
  readonly elapsedMs: () => number;
  readonly after: After;
  readonly random: () => number;
  /** 32 hex digits that are never given twice, for clicks and for the name of the spool. */
  readonly newKey: () => string;
  readonly log: (event: LogEvent) => void;
}

/** Everything behind `/{code}` in one process. */
export interface Redirects {
  readonly handle: (request: RedirectRequest, client?: string) => Promise<PlainResponse>;
  readonly links: Pick<LinkCache, "forget" | "has" | "stats">;
  metrics(): ClickMetrics;
  /** Whether clicks can be appended; null where no disk was named. */
  spoolState(): SpoolState | null;
  /** When no request is under way any more: see `ClickWriter.close`. */
  close(waitMs?: number): Promise<void>;
}

/** Puts the redirect path of a process together. Clicks of ended processes begin to be written at once. */
export function createRedirects(options: RedirectsOptions): Redirects {
  const { nowMs, elapsedMs, after, random, log, newKey } = options;
  const links = createLinkCache({ read: options.readLink, nowMs, elapsedMs, after, log });
  let cancelReopen: (() => void) | undefined;
  const openSpool = spoolOpener(options);
  let spool = openSpool();
  const maySpeculate = options.spool === null && options.allowsLoss === true;
  const writer = createClickWriter({
    write: options.writeClicks,
    spool,
    maySpeculate,
    ...(options.waitUntil && { waitUntil: options.waitUntil }),
    after,
    random,
    log,
  });
  const reopenLater = (): void => {
    cancelReopen = after(RETRY_DISK_MS, () => {
      spool = openSpool();
      if (spool === null) return reopenLater();
      log({ event: "spool_works_again" });
      writer.useSpool(spool);
    });
  };
  if (options.spool !== null && spool === null) reopenLater();
  const throttle = createClickThrottle({ ...options.throttle, elapsedMs, after, log });
  const handle = createRedirectHandler({
    resolve: (code) => links.resolve(code),
    admit: throttle.admit,
    isAllowedTarget: options.isAllowedTarget,
    classify: options.classify,
    record: (click) => writer.record(click),
    newKey,
    nowMs,
    log,
  });
  return {
    handle,
    links,
    metrics: () => writer.metrics(),
    spoolState: () =>
      options.spool === null ? null : (spool?.state() ?? { status: "down", code: "unusable" }),
    async close(waitMs) {
      cancelReopen?.();
      await Promise.all([writer.close(waitMs), throttle.close()]);
    },
  };
}

/** While the folder cannot be used, each redirect waits for the ledger. Only the first failure is logged. */
function spoolOpener({ spool, newKey, nowMs, log }: RedirectsOptions): () => Spool | null {
  if (spool === null) return () => null;
  // One id for all attempts, because each can leave an empty file on a full disk.
  const spoolId = newKey();
  let hasFailed = false;
  return () => {
    try {
      return Spool.open({ ...spool, spoolId, nowMs, log });
    } catch (error) {
      const message = error instanceof Error ? error.message : String(error);
      if (!hasFailed) log({ event: "spool_unusable", folder: spool.folder, message });
      hasFailed = true;
      return null;
    }
  };
}
