import { after } from "next/server";
import { gatewayHandler } from "../../../../../lib/server/gateway/route.ts";
import { throttled } from "../../../../../lib/server/http/fast-path.ts";

export const dynamic = "force-dynamic";

const handler = throttled(gatewayHandler(after));

export {
  handler as DELETE,
  handler as GET,
  handler as HEAD,
  handler as OPTIONS,
  handler as PATCH,
  handler as POST,
  handler as PUT,
};
