import { Counter, Gauge, Registry } from "prom-client";
import { must } from "../../shared/assert.ts";
import { preferredType } from "../http/accept.ts";
import { readKeyCaller } from "../api/caller.ts";
import { errorResponse } from "../api/router.ts";
import { jsonResponse } from "../api/answers.ts";
import { convexApi, type Answered } from "../backend/convex-functions.ts";
import type { ServerDeps } from "../deps.ts";
import { type BatchCounts, batchCounts } from "../backend/gate-batches.ts";
import { type GuardName, heldBackCounts } from "../rate-limit/throttle-counts.ts";
import type { Answer, PlainRequest, PlainResponse } from "../http/messages.ts";
import { processRequestCounts, type RequestCounts } from "./request-counts.ts";
import { openRedirects } from "../redirect/deps.ts";
import type { Redirects } from "../redirect/redirects.ts";
import type { WebhookCounts } from "../webhooks/handler.ts";
import { webhookCounts } from "../webhooks/process.ts";

/** What goes up and down; everything else counts since the start of the process. */
const GAUGES = new Set([
  "queued",
  "queuedBytes",
  "inFlight",
  "oldestQueuedAtMs",
  "segments",
  "links",
  "unknown",
  "bytes",
]);

type Help<Counts> = Record<keyof NonNullable<Counts>, string>;

const HELP = {
  gate_batches: {
    single: "Gate calls sent individually.",
    batches: "Batches of gate calls sent.",
    batched: "Gate calls sent in a batch.",
    turnedAway: "Gate calls shed before they were sent.",
  } satisfies Help<BatchCounts>,
  clicks: {
    recorded: "Clicks received for recording.",
    written: "Clicks written to the ledger.",
    retried: "Retries of click batches.",
    refused: "Clicks permanently rejected by the ledger.",
    lost: "Clicks that were redirected but could not be stored.",
    turnedAway: "Clicks that were not redirected because they could not be stored in time.",
    queued: "Clicks queued in memory.",
    queuedBytes: "Size of the clicks queued in memory, in bytes.",
    inFlight: "Click batches being written.",
    oldestQueuedAtMs: "Unix time of the oldest click queued in memory, in milliseconds.",
    spooled: "Clicks appended to the spool.",
    replayed: "Clicks recovered from the spool files of stopped processes.",
    damaged: "Unreadable spool lines.",
    segments: "Spool files on disk.",
    spoolFailures: "Failed spool operations.",
  } satisfies Help<Metrics["clicks"]>,
  link_cache: {
    links: "Cached links.",
    unknown: "Cached codes that have no link.",
    bytes: "Estimated size of the link cache, in bytes.",
    reads: "Link lookups in the database.",
  } satisfies Help<Metrics["linkCache"]>,
  webhooks: {
    stored: "New billing events stored.",
    copies: "Duplicate webhook deliveries.",
    undecided: "Webhook deliveries whose signing key was not available.",
    storeFailed: "Webhook deliveries that could not be stored.",
    tooLarge: "Webhook deliveries over the size limit.",
  } satisfies Help<Omit<WebhookCounts, "refused">>,
};

type Runs = Answered<typeof convexApi.health.forOperators>["runs"];

export interface Metrics {
  readonly atMs: number;
  readonly api: RequestCounts;
  /** Of writes to the gate that travelled together. */
  readonly batches: BatchCounts;
  /** Of the clicks that this process answers; null before the first one where only Next.js runs. */
  readonly clicks: ReturnType<Redirects["metrics"]> | null;
  readonly linkCache: ReturnType<Redirects["links"]["stats"]> | null;
  /** Deliveries of billing webhooks; null before the first one. */
  readonly webhooks: WebhookCounts | null;
  /** Requests that were held back, by guard. */
  readonly heldBack: Readonly<Record<GuardName, number>>;
  readonly runs: Runs;
}

/**
 * `GET /api/metrics`, for the operator key: JSON, or Prometheus text for whoever accepts `text/plain`. The numbers are
 * of this process; each has its own.
 */
export async function metricsResponse(request: PlainRequest, deps: ServerDeps): Promise<Answer> {
  try {
    // The backend knows the operator key; the state of the periodic workers comes with its word.
    const caller = readKeyCaller(request.headers);
    const { runs, nowMs: atMs } = await deps.convex.query(convexApi.health.forOperators, {}, caller);
    const redirects = openRedirects();
    const clicks = redirects?.metrics() ?? null;
    const linkCache = redirects?.links.stats() ?? null;
    const metrics = {
      atMs,
      api: processRequestCounts(),
      batches: batchCounts(),
      clicks,
      linkCache,
      webhooks: webhookCounts(),
      heldBack: heldBackCounts(),
      runs,
    };
    const answer = wantsText(request.headers.get("accept") ?? "")
      ? await textResponse(metrics)
      : jsonResponse({ ...metrics, api: await metrics.api.summary() });
    return request.method === "HEAD" ? { ...answer, text: null } : answer;
  } catch (error) {
    return errorResponse(error, deps, { method: "GET", body: undefined });
  }
}

/** Text wins a tie with JSON. Ties go by position, so the ranges are sorted to put text/ before application/. */
function wantsText(accept: string): boolean {
  const ranges = accept.split(",").map((range) => range.trim());
  return (
    preferredType(ranges.toSorted().toReversed().join(), ["application/json", "text/plain"]) === "text/plain"
  );
}

async function textResponse(metrics: Metrics): Promise<PlainResponse> {
  const headers = { "content-type": "text/plain; version=0.0.4; charset=utf-8", "cache-control": "no-store" };
  return { status: 200, headers, text: await prometheusText(metrics) };
}

/** The Prometheus text format. Names are `holdfast_<part>_<what>`, with `_total` for counters. */
export function prometheusText(metrics: Metrics): Promise<string> {
  const { api, batches, clicks, linkCache, webhooks, heldBack, runs } = metrics;
  // The hot paths count in plain numbers, which each scrape copies into a new registry.
  const registry = Registry.merge([api.registry]);
  const add = (name: string, help: string, labelNames: string[] = []): Counter | Gauge => {
    const options = { name: `holdfast_${name}`, help, labelNames, registers: [registry] };
    return name.endsWith("_total") ? new Counter(options) : new Gauge(options);
  };
  const parts = { gate_batches: batches, clicks, link_cache: linkCache, webhooks };
  const descriptions: Record<string, Record<string, string>> = HELP;
  for (const [part, numbers] of Object.entries(parts)) {
    for (const [field, value] of Object.entries(numbers ?? {})) {
      if (typeof value !== "number") continue;
      const words = field.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
      const help = must(descriptions[part]?.[field], `no help text for ${part}.${field}`);
      add(`${part}_${words}${GAUGES.has(field) ? "" : "_total"}`, help).inc(value);
    }
  }
  const refused = add("webhooks_refused_total", "Rejected webhook deliveries.", ["reason"]);
  for (const [reason, count] of Object.entries(webhooks?.refused ?? {})) refused.inc({ reason }, count);
  const throttled = add("held_back_total", "Throttled requests.", ["guard"]);
  for (const [guard, count] of Object.entries(heldBack)) throttled.inc({ guard }, count);
  const lastGood = add("run_last_good_ms", "Unix time of a worker's last successful run, in milliseconds.", [
    "name",
  ]);
  for (const { name, lastGoodAtMs } of runs) if (lastGoodAtMs !== null) lastGood.inc({ name }, lastGoodAtMs);
  return registry.metrics();
}
