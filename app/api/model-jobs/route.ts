import { after } from "next/server";
import { toResponse } from "../../../lib/server/http/messages.ts";
import { handleModelJob } from "../../../lib/server/model-jobs/handler.ts";
import { modelSettingsOf } from "../../../lib/server/model-jobs/settings.ts";
import { guarded } from "../../../lib/server/with-deps.ts";

export async function POST(request: Request): Promise<Response> {
  const context = { settings: modelSettingsOf(process.env), signal: request.signal, waitUntil: after };
  const handle = guarded((plain, deps) => handleModelJob(plain, deps, context));
  return toResponse(await handle(request));
}
