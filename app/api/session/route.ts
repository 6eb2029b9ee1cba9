import { answerBrowserToken } from "../../../lib/server/auth/browser-token.ts";

// The answer belongs to one session and one moment.
export const dynamic = "force-dynamic";

/** Where the front door does not run. */
export const POST = (request: Request): Promise<Response> => answerBrowserToken(request);
