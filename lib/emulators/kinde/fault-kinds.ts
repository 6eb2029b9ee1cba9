import { z } from "zod";
import { EVENT_TYPES } from "./webhooks-types.ts";

/**
 * Faults that replace the endpoint's response or disrupt its delivery. If several trigger on one request, only the
 * first is applied.
 */
export const TERMINAL_FAULTS = [
  "rate_limited",
  "rate_limited_without_reset",
  "status_500",
  "status_502",
  "status_503",
  "unauthorized",
  "forbidden",
  "timeout",
  "lost_reply",
  "late_write",
  "malformed_json",
] as const;

/** Faults that take effect before the endpoint runs. The endpoint then responds as usual. */
export const PRE_HANDLER_FAULTS = ["slow", "key_rotation"] as const;

/** Faults that change an endpoint's response or writes. An endpoint ignores the faults that do not apply to it. */
export const HANDLER_FAULTS = [
  "unlimited_null",
  "unlimited_missing",
  // This is the default response. The name stays for callers that set it.
  "unlimited_max_int",
  "empty_entitlements",
  "two_digit_offset",
  "already_exists",
  "second_writer",
] as const;

/** Faults that drop or delay a webhook. They are evaluated once, before the first delivery attempt. */
export const WEBHOOK_TRANSIT_FAULTS = ["webhook_loss", "webhook_delay", "webhook_reorder"] as const;

/** Faults that affect a single attempt to deliver a webhook. */
export const WEBHOOK_ATTEMPT_FAULTS = [
  "webhook_duplicate",
  "webhook_bad_signature",
  "webhook_unknown_kid",
  "webhook_missing_iss",
  "webhook_own_iss",
  "webhook_foreign_iss",
  "webhook_key_rotation",
  "webhook_outage",
] as const;

export type WebhookAttemptFault = (typeof WEBHOOK_ATTEMPT_FAULTS)[number];
export type TerminalFault = (typeof TERMINAL_FAULTS)[number];
export type PreHandlerFault = (typeof PRE_HANDLER_FAULTS)[number];
export type HandlerFault = (typeof HANDLER_FAULTS)[number];

const DURATION_MS_MAX = 86_400_000;
const ms = z.int().min(0).max(DURATION_MS_MAX);

/**
 * The requests that a fault applies to, such as "POST /api/v1/billing/meter_usage" or "*". A trailing `*` matches any
 * suffix. For a webhook fault, this is the path of the receiving URL.
 */
const endpoint = z
  .string()
  .regex(
    /^(?:(?:GET|POST|PATCH|DELETE) )?(?:\*|\/[^\s*]*\*?)$/,
    "must be [METHOD ]/path, with an optional trailing * wildcard",
  )
  .refine((text) => !/\/control/.test(text), "cannot be the control API");

/** The body of POST /control/faults. Without `count` or `durationMs`, the fault stays active until it is removed. */
export const newFaultSchema = z.strictObject({
  endpoint,
  fault: z.enum([
    ...TERMINAL_FAULTS,
    ...PRE_HANDLER_FAULTS,
    ...HANDLER_FAULTS,
    ...WEBHOOK_TRANSIT_FAULTS,
    ...WEBHOOK_ATTEMPT_FAULTS,
  ]),
  /** For webhook faults: the event types that the fault applies to. Defaults to all types. */
  eventTypes: z.array(z.enum(EVENT_TYPES)).min(1).optional(),
  /** How many times the fault triggers before it expires. */
  count: z.int().min(1).max(1_000_000).optional(),
  /** How long the fault stays active, in real time. */
  durationMs: ms.min(1).optional(),
  /**
   * The chance that the fault triggers on a matching request. The same `seed` gives the same sequence of hits and
   * misses.
   */
  probability: z.number().gt(0).max(1).default(1),
  seed: z.int().min(0).max(0xffff_ffff).default(1),
  /** For `rate_limited`: the value of the RateLimit-Reset header. */
  resetSeconds: z.int().min(0).max(86_400).default(1),
  /**
   * For `slow`: how long the response is delayed. For `webhook_delay`: the delay before the first attempt, before
   * `webhookTimeScale` is applied. For `webhook_reorder`: the upper bound of a random delay for each webhook.
   */
  delayMs: ms.default(2_000),
  /** For `late_write`: how long after the connection closes the write is applied. */
  lateMs: ms.default(30_000),
  /** For `second_writer`: the units that a simulated second writer adds right after the request's write. */
  deltaUnits: z.int().min(-1_000_000_000).max(1_000_000_000).default(7),
  /** For `webhook_duplicate`: how many extra copies are sent concurrently. */
  copies: z.int().min(1).max(20).default(1),
  /** For `key_rotation` and `webhook_key_rotation`: whether tokens signed with the old keys stop verifying. */
  retireOld: z.boolean().default(false),
});

export type FaultSettings = z.output<typeof newFaultSchema>;

/** The faults from `HANDLER_FAULTS` that triggered on a request, each with its settings. */
export type HandlerFaults = ReadonlyMap<HandlerFault, FaultSettings>;
