import { guarded } from "../../../lib/server/with-deps.ts";
import { toResponse } from "../../../lib/server/http/messages.ts";
import { metricsResponse } from "../../../lib/server/observability/metrics.ts";

export const dynamic = "force-dynamic";

const answer = guarded(metricsResponse);
export const GET = async (request: Request): Promise<Response> => toResponse(await answer(request));
