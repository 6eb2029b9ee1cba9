/**
 * Implements `ctx.runQuery` and `ctx.runMutation` inside a transaction. The nested call shares the snapshot, and writes
 * in a subtransaction.
 */
import { inspect } from "node:util";
import { notSupported } from "./errors.ts";
import { checkArguments, invoke, resolveFunction } from "./function-call.ts";
import { newInvocation, type Invocation } from "./invocation.ts";
import { TRANSACTION_LIMITS } from "./limits.ts";
import type { Runtime } from "./runtime.ts";
import { seededRandom } from "./random.ts";
import type { JsonObject } from "./values/json.ts";

/**
 * Handles the `1.0/runUdf` syscall. If a nested mutation fails, its writes are rolled back, but its reads stay in the
 * read set.
 */
export async function callNested(runtime: Runtime, parent: Invocation, args: JsonObject): Promise<string> {
  const kind = args["udfType"];
  if ((args["transactionLimits"] ?? null) !== null) throw notSupported("transactionLimits");
  if (kind === "mutation" && parent.kind === "query") {
    throw new Error("Cannot call a mutation function from a query function");
  }
  if (parent.depth + 1 > TRANSACTION_LIMITS.nestedCalls) {
    throw new Error(`Nested function calls are limited to ${TRANSACTION_LIMITS.nestedCalls} levels.`);
  }
  const record = resolveFunction(
    runtime,
    functionName(args),
    kind === "mutation" ? "mutation" : "query",
    true,
  );
  const argsText = checkArguments(runtime, record, args["args"] as JsonObject);
  const tx = kind === "snapshotQuery" ? parent.tx!.snapshotReader() : parent.tx!;
  const child = newInvocation({
    runtime,
    kind: record.kind,
    path: record.path,
    requestId: parent.requestId,
    caller: parent.caller,
    tx,
    random: seededRandom(parent.random.nextUint32()),
    logLines: parent.logLines,
    depth: parent.depth + 1,
    scheduledFunctionId: parent.scheduledFunctionId,
  });
  const mark = tx.mark();
  try {
    return await invoke(runtime, record, child, argsText);
  } catch (error) {
    tx.undoTo(mark);
    throw toSyscallError(error);
  }
}

/** Returns the name of the function that a syscall targets. Component references and function handles are not supported. */
export function functionName(args: JsonObject): string {
  const name = args["name"];
  if (typeof name === "string") return name;
  throw notSupported("Calling components or function handles");
}

/**
 * Converts a function's error into a syscall's error. A function throws ConvexError data as a JSON string, but a
 * rejected syscall must carry it parsed.
 */
export function toSyscallError(error: unknown): Error {
  if (!(error instanceof Error)) return new Error(typeof error === "string" ? error : inspect(error));
  const data = (error as { data?: unknown }).data;
  if (Symbol.for("ConvexError") in error && typeof data === "string") {
    return Object.assign(new Error(error.message), { data: JSON.parse(data) as unknown });
  }
  return error;
}
