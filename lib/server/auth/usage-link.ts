import { DAY_MS } from "../../shared/durations.ts";
import { jsonResponse, problemResponse } from "../api/responses.ts";
import { errorResponse } from "../api/error-response.ts";
import { convexApi } from "../backend/convex-functions.ts";
import type { ServerDeps } from "../deps.ts";
import type { HandlerResponse, PlainRequest } from "../http/messages.ts";
import { createPortalLink } from "./portal-link.ts";
import { isSameOriginAction, readSessionId } from "./session-token.ts";

/**
 * Creates a link to a customer's hosted usage page for a signed-in operator. The link has the maximum lifetime, because
 * it is usually sent by email.
 */
export async function handleUsageLink(
  request: PlainRequest,
  id: string,
  deps: ServerDeps,
): Promise<HandlerResponse> {
  const accessToken = deps.readSessionToken(request);
  if (accessToken === null || !isSameOriginAction(request))
    return problemResponse("forbidden", "Sign in to the dashboard to create a link.");
  const query = new URL(request.url).searchParams;
  const permissions = {
    allowPurchases: query.get("allowPurchases") === "true",
    allowBilling: query.get("allowBilling") === "true",
  };
  try {
    const accountId = await deps.convex.mutation(
      convexApi.dashboard.customer.recordUsageLink,
      { accountId: id, ...permissions },
      { kind: "session", accessToken, sessionId: readSessionId(request) },
    );
    const expiresAtMs = deps.nowMs() + DAY_MS;
    return jsonResponse(await createPortalLink(deps, { accountId, expiresAtMs, ...permissions }), 201);
  } catch (error) {
    return errorResponse(error, deps, { method: "POST", body: undefined, repeatAdvice: "Try again." });
  }
}
