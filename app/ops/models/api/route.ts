import { problemResponse } from "../../../../lib/server/api/responses.ts";
import { handleModelScreen } from "../../../../lib/server/gateway/model-screen.ts";
import { gatewaySettingsOf } from "../../../../lib/server/gateway/settings.ts";
import { toResponse } from "../../../../lib/server/http/messages.ts";
import { withProcessDeps } from "../../../../lib/server/with-deps.ts";
import { readSession } from "../../../session.ts";

export async function POST(request: Request): Promise<Response> {
  const session = await readSession();
  if (session === null)
    return toResponse(problemResponse("unauthorized", "Your session has ended. Sign in again."));
  const caller = { kind: "session", accessToken: session.accessToken, sessionId: session.sessionId } as const;
  const handle = withProcessDeps((plain, deps) =>
    handleModelScreen(plain, caller, deps, gatewaySettingsOf(process.env)),
  );
  return toResponse(await handle(request));
}

export const PUT = POST;
