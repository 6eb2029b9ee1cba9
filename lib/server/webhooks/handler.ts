import {
  BODY_BYTES_MAX,
  type RefusalCode,
  type VerificationResult,
  verifyDelivery,
} from "../../providers/kinde/inbox/verify.ts";
import type { KeySource } from "../../providers/kinde/inbox/keys.ts";
import { jsonResponse, problemResponse } from "../api/responses.ts";
import type { CallResult, CallArgs } from "../backend/convex-functions.ts";
import { convexApi } from "../backend/convex-functions.ts";
import { BackendError } from "../backend/convex.ts";
import type { LogEvent } from "../deps.ts";
import type { PlainRequest, PlainResponse } from "../http/messages.ts";
import { isEncoded, readRawBody } from "../http/raw-body.ts";

type Deliver = typeof convexApi.inbox.deliver;

export interface WebhookOptions {
  /** The tenant whose events are accepted. */
  readonly issuerUrl: string;
  readonly keys: KeySource;
  /** Stores a verified delivery. Throws `BackendError` if it may not have been stored. */
  readonly deliver: (delivery: CallArgs<Deliver>) => Promise<CallResult<Deliver>>;
  readonly log: (event: LogEvent) => void;
}

/**
 * Webhook deliveries since the process started, by outcome. A rejected delivery is not stored, so these counts are its
 * only record. Deliveries with an unsupported encoding or an incomplete body are not counted.
 */
export interface WebhookCounts {
  stored: number;
  copies: number;
  undecided: number;
  storeFailed: number;
  tooLarge: number;
  refused: Record<RefusalCode, number>;
}

export interface WebhookReceiver {
  readonly handle: (request: PlainRequest) => Promise<PlainResponse>;
  readonly counts: Readonly<WebhookCounts>;
}

/**
 * A longer `webhook-id` is truncated, because it becomes an index key. Kinde's are shorter, and a truncated id still
 * identifies its delivery.
 */
const WEBHOOK_ID_LENGTH_MAX = 200;
/** The `Retry-After` sent when Kinde's signing keys could not be fetched. Kinde itself retries on its own schedule. */
const RETRY_AFTER_MS = 30_000;

/**
 * Creates the endpoint for Kinde's webhooks. It reads the raw body, verifies it, stores it and responds with 200. Kinde
 * retries after any other status, so 200 is sent only for a stored event. The content type and transfer encoding are
 * not checked.
 */
export function createWebhookReceiver({ issuerUrl, keys, deliver, log }: WebhookOptions): WebhookReceiver {
  const refused: WebhookCounts["refused"] = {
    not_a_token: 0,
    algorithm: 0,
    embedded_key: 0,
    no_key_id: 0,
    unknown_key: 0,
    signature: 0,
    issuer: 0,
    user_token: 0,
  };
  const counts: WebhookCounts = { stored: 0, copies: 0, undecided: 0, storeFailed: 0, tooLarge: 0, refused };

  const store = async (
    verdict: Extract<VerificationResult, { kind: "verified" }>,
    webhookId: string | null,
  ): Promise<PlainResponse> => {
    const { body, payload, payloadHash, kid } = verdict;
    try {
      const { kind, flags } = await deliver({ body, payload, payloadHash, webhookId, kid });
      counts[kind === "stored" ? "stored" : "copies"] += 1;
      return jsonResponse({ status: kind, flags });
    } catch (error) {
      if (!(error instanceof BackendError)) throw error;
      counts.storeFailed += 1;
      log({
        event: "webhook_not_stored",
        webhookId: webhookId ?? undefined,
        fault: error.fault,
        message: error.message,
      });
      return problemResponse("internal", "The event could not be stored. Retry the delivery.");
    }
  };

  return {
    counts,
    async handle(request) {
      const bytes = await readWebhookBody(request);
      if (!(bytes instanceof Uint8Array)) {
        if (bytes.status === 413) counts.tooLarge += 1;
        return bytes;
      }
      const verdict = await verifyDelivery(bytes, { issuerUrl, keys });
      if (verdict.kind === "refused") {
        refused[verdict.code] += 1;
        return problemResponse(
          "webhook_refused",
          "The request body is not a webhook token signed by the configured Kinde tenant.",
          {
            extra: { reason: verdict.code },
          },
        );
      }
      if (verdict.kind === "undecided") {
        counts.undecided += 1;
        const detail = "The token's signing key is not available yet. Retry the delivery.";
        return problemResponse("unavailable", detail, { retryAfterMs: RETRY_AFTER_MS });
      }
      const webhookId = request.headers.get("webhook-id")?.trim().slice(0, WEBHOOK_ID_LENGTH_MAX) ?? "";
      return await store(verdict, webhookId === "" ? null : webhookId);
    },
  };
}

/**
 * Reads a webhook's raw body, exactly as it was signed. Returns an error response instead if the body is encoded,
 * incomplete or too large.
 */
export async function readWebhookBody(request: PlainRequest): Promise<Uint8Array | PlainResponse> {
  if (isEncoded(request))
    return problemResponse("unsupported_encoding", "Send the body without a Content-Encoding.");
  const raw = await readRawBody(request, BODY_BYTES_MAX);
  if (raw.kind === "read") return raw.bytes;
  if (raw.kind === "cut") return problemResponse("invalid", "The request body is incomplete.");
  const extra = { maximumBytes: BODY_BYTES_MAX };
  return problemResponse("too_large", `The body is larger than ${BODY_BYTES_MAX} bytes.`, { extra });
}
