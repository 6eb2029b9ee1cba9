import { ConvexError } from "convex/values";

import { type ContractCode, contractError } from "../../lib/shared/errors";

export function refuse(code: ContractCode, message: string): never {
  throw new ConvexError(contractError(code, message));
}
