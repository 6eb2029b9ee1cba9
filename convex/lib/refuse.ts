import { ConvexError } from "convex/values";

import { type ContractCode, contractError } from "../../lib/shared/errors";

export function refuse(code: ContractCode, message: string, field?: string): never {
  const error = contractError(code, message);
  throw new ConvexError(field === undefined ? error : { code, message, field });
}
