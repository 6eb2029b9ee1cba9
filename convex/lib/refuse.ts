import { ConvexError } from "convex/values";

import { type ContractCode, contractError } from "../../lib/shared/errors";

export function refuse(code: ContractCode, message: string, field?: string): never {
  const error = contractError(code, message);
  throw new ConvexError(field === undefined ? error : { code, message, field });
}

export function refuseForNow(message: string, retryAfterMs: number): never {
  throw new ConvexError({ code: "too_many_requests", message, retryAfterMs });
}
