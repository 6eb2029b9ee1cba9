import { objectOf, parseResponse } from "../../rules/gateway/fields.ts";
import { isCount } from "../../sdk/metering/usage.ts";
import { SECOND_MS } from "../../shared/durations.ts";
import type { ServerDeps } from "../deps.ts";
import { readText, type UpstreamCall, upstreamFailure } from "./upstream.ts";

/** The call has not been accepted yet, so this must be well below the idle timeout of the client's connection. */
const COUNT_MS_MAX = 20 * SECOND_MS;

/** Reads a model server's count of input tokens. Returns null if there is none, and the call then uses its estimate. */
export async function readInputCount(upstream: UpstreamCall, log: ServerDeps["log"]): Promise<number | null> {
  const timer = setTimeout(
    () => upstream.cancel(new DOMException("The count took too long.", "TimeoutError")),
    COUNT_MS_MAX,
  );
  try {
    const { status, body } = await upstream.response;
    const tokens = objectOf(parseResponse(await readText(body))).input_tokens;
    if (status === 200 && isCount(tokens)) return tokens;
    // Many servers have no route for counting.
    if (status !== 404) log({ event: "gateway_count_failed", status });
  } catch (error) {
    log({ event: "gateway_count_failed", message: upstreamFailure(error).message });
  } finally {
    clearTimeout(timer);
  }
  return null;
}
