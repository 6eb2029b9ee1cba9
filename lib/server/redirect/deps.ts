import { randomFillSync } from "node:crypto";
import { isbotMatch } from "isbot";
import { LRUCache } from "lru-cache";
import { classifyRequest } from "../../rules/links/classify.ts";
import { isTargetStill, type ShortLinks, shortLinksFrom } from "../../rules/links/short-links.ts";
import { convexApi } from "../backend/convex-functions.ts";
import { logLine, processDeps } from "../process-deps.ts";
import { processClock } from "../process-clock.ts";
import { processValue } from "../process-value.ts";
import { createRedirects, type Redirects, type RedirectsOptions } from "./redirects.ts";
import { clickKeys } from "./click-keys.ts";
import { spoolFolderOf } from "./spool-files.ts";
import { after } from "./timers.ts";
import { readThrottleSettings } from "./throttle-settings.ts";

const kept = processValue<Redirects>("redirects");

/** Most clicks come from few browsers, and to look through an agent takes longer than all else that a click is asked. */
const AGENTS_MAX = 2_000;

/**
 * The redirects of this process, made at the first call; what ended processes left in the spool is written then.
 * `HOLDFAST_SPOOL_DIR` names the folder of the spool; without it each click is recorded before its redirect, unless
 * `HOLDFAST_ALLOW_CLICK_LOSS` is set.
 * The deployment is looked up with each call, so that a process that is not configured yet answers.
 */
export function processRedirects(
  options: Pick<RedirectsOptions, "waitUntil"> = {},
  env: NodeJS.ProcessEnv = process.env,
): Redirects {
  return kept.get() ?? kept.set(createRedirects({ ...options, ...redirectSettings(env) }));
}

/** The redirects if they were made: for the end of the process, and for whoever only counts. */
export function openRedirects(): Redirects | undefined {
  return kept.get();
}

function redirectSettings(env: NodeJS.ProcessEnv): RedirectsOptions {
  const { links, clicks } = convexApi;
  const folder = spoolFolderOf(env);
  const clock = processClock(env);
  let shortLinks: ShortLinks | undefined;
  const agents = new LRUCache<string, { readonly bot: string | null }>({
    max: AGENTS_MAX,
    memoMethod: (agent) => ({ bot: isbotMatch(agent) }),
  });
  const findBot = (agent: string): string | null => agents.memo(agent).bot;
  return {
    readLink: (code) => processDeps(env).convex.query(links.resolve, { code }),
    writeClicks: ({ linkId, accountId, clicks: sent }) =>
      processDeps(env).convex.mutation(clicks.record, { linkId, accountId, clicks: [...sent] }),
    classify: (request) => classifyRequest(request, findBot),
    throttle: {
      ...readThrottleSettings(env),
      writeTally: (linkId, count) =>
        processDeps(env).convex.mutation(clicks.tallyThrottled, { linkId, count }),
    },
    isAllowedTarget(location) {
      shortLinks ??= shortLinksFrom(env["HOLDFAST_SHORT_URL"], env["KINDE_SITE_URL"]);
      return isTargetStill(location, shortLinks);
    },
    spool: folder === null ? null : { folder, fsync: env["HOLDFAST_SPOOL_FSYNC"] === "1" },
    allowsLoss: /^(?:1|true)$/i.test(env["HOLDFAST_ALLOW_CLICK_LOSS"] ?? ""),
    nowMs: () => clock.nowMs(),
    elapsedMs: () => performance.now(),
    after,
    random: Math.random,
    newKey: clickKeys(randomFillSync, () => clock.nowMs()),
    log: logLine,
  };
}
