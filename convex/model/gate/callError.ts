import { ConvexError } from "convex/values";
import { type ContractCode, contractError } from "../../../lib/shared/errors";

/** The refusal of a call that has changed nothing. A batch reports it and continues. Any other error undoes the batch. */
export class CallError extends ConvexError<ReturnType<typeof contractError>> {}

/** Use this only before the call's first change. */
export function refuseCall(code: ContractCode, message: string): never {
  throw new CallError(contractError(code, message));
}

/** For a check that is shared with other functions, and that changes nothing when it refuses. */
export function asCallError(error: unknown): CallError {
  if (!(error instanceof ConvexError)) throw error;
  return new CallError(error.data as CallError["data"]);
}
