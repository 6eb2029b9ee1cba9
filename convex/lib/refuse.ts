import { ConvexError } from "convex/values";

import { type ContractCode, contractError } from "../../lib/shared/errors";
import type { Text } from "../../lib/shared/warning";

export function refuse(code: ContractCode, text: string | Text, field?: string): never {
  const error = typeof text === "string" ? contractError(code, text) : { code, ...text };
  throw new ConvexError(field === undefined ? error : { ...error, field });
}

export function refuseForNow(message: string, retryAfterMs: number): never {
  throw new ConvexError({ code: "too_many_requests", message, retryAfterMs });
}
