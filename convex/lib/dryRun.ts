import { ConvexError, type Value } from "convex/values";

/**
 * Ends a nested mutation by throwing, which discards its writes and scheduled functions. The error carries the result
 * to the caller.
 */
export function rollBack(result: Value): never {
  throw new ConvexError({ dryRunResult: result });
}

/** The result that a nested mutation passed to `rollBack`. Any other error is thrown again. */
export function rolledBackResultOf(error: unknown): unknown {
  const result =
    error instanceof ConvexError ? (error.data as { dryRunResult?: Value }).dryRunResult : undefined;
  if (result === undefined) throw error;
  return result;
}

/** Like `rolledBackResultOf`, for a mutation that always rolls back. */
export async function dryRunResultOf<Result>(mutation: Promise<null>): Promise<Result> {
  try {
    await mutation;
  } catch (error) {
    return rolledBackResultOf(error) as Result;
  }
  throw new Error("A dry run was not rolled back");
}
