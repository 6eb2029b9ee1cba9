import { sendHttpRequest } from "../../../../lib/providers/kinde/http";
import { SECOND_MS } from "../../../../lib/shared/durations";
import { policyOf } from "../../../../lib/rules/webhooks/delivery";
import {
  alertBody,
  parseWebhookSecret,
  signedHeaders,
  webhookUrlError,
} from "../../../../lib/rules/webhooks/request";
import { internal } from "../../../_generated/api";
import type { ActionCtx } from "../../../_generated/server";
import type { Attempt, AttemptResult, PollResult } from "./attempts";

/**
 * Sends outgoing webhooks. A single action sends every due delivery, so receivers that hang occupy only one of the
 * scheduler's slots, however many deliveries are pending. Any other sender that starts meanwhile returns immediately.
 */

/** While requests are in flight, a new delivery waits this long at most. */
const POLL_MS = SECOND_MS;

/** Sends webhooks until none is due or this sender's time is up. Returns the number of attempts. */
export async function sendDueWebhooks(ctx: Pick<ActionCtx, "runMutation">): Promise<number> {
  const inFlight = new Map<Attempt, Promise<void>>();
  const results: AttemptResult[] = [];
  let senderId: string | null = crypto.randomUUID();
  let attemptCount = 0;
  while (senderId !== null || inFlight.size > 0 || results.length > 0) {
    const { attempts, isSender }: PollResult = await ctx.runMutation(internal.alerts.poll, {
      senderId,
      results: results.splice(0),
      inFlight: [...inFlight.keys()].map(({ endpoint }) => endpoint?.id ?? null),
    });
    if (!isSender) senderId = null;
    attemptCount += attempts.length;
    for (const attempt of attempts) {
      const sent = send(attempt).then((outcome) => {
        inFlight.delete(attempt);
        results.push({ alertId: attempt.id, attempt: attempt.attempt, ...outcome });
      });
      inFlight.set(attempt, sent);
    }
    if (inFlight.size > 0 && results.length === 0)
      await Promise.race([...inFlight.values(), ...(isSender ? [nextPoll()] : [])]);
  }
  return attemptCount;
}

/**
 * Waits for one poll interval. The timer is never cleared, because clearing a timer in Convex's runtime can lose a
 * later one (see `sendHttpRequest` in lib/providers/kinde/http.ts).
 */
function nextPoll(): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, POLL_MS);
  });
}

/** Makes one delivery attempt. The returned error never contains the URL or the secret. */
async function send(attempt: Attempt): Promise<Pick<AttemptResult, "error" | "goneUrl">> {
  const { id, kind, detail, endpoint } = attempt;
  const { url = "", secrets } = endpoint ?? {
    url: process.env.HOLDFAST_ALERT_URL,
    secrets: [process.env.HOLDFAST_ALERT_SECRET],
  };
  const urlError = url === "" ? "is no longer set" : webhookUrlError(url);
  if (urlError !== null) return { error: `${endpoint ? "The URL" : "HOLDFAST_ALERT_URL"} ${urlError}` };
  const keys = secrets.map(parseWebhookSecret);
  if (!keys.every((key) => key !== null))
    return { error: `${endpoint ? "The secret" : "HOLDFAST_ALERT_SECRET"} is missing or invalid` };

  const body = endpoint === undefined ? alertBody(attempt) : detail;
  // A reused connection would lose the attempt if the receiver closed it as idle at that moment.
  const headers = { ...(await signedHeaders(id, body, keys, Date.now())), connection: "close" };
  const { timeoutMs } = policyOf({ endpointId: endpoint?.id, kind });
  const outcome = await sendHttpRequest(
    fetch,
    { method: "POST", url: new URL(url), headers, body, ignoresResponseBody: true },
    timeoutMs,
  );
  if (outcome.kind === "lost") return { error: outcome.reason };
  if (outcome.status >= 200 && outcome.status < 300) return { error: null };
  const error = `the endpoint returned HTTP ${outcome.status}`;
  return outcome.status === 410 && endpoint !== undefined ? { error, goneUrl: url } : { error };
}
