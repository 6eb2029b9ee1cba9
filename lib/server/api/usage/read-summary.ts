import { readSummary, type UsageSummary } from "../../../rules/usage/summary.ts";
import { retryAbortedCall } from "../../backend/conflict-retry.ts";
import { type CallResult, convexApi } from "../../backend/convex-functions.ts";
import type { ServerDeps } from "../../deps.ts";

type Page = CallResult<typeof convexApi.usage.summaryPage>;

/**
 * Reads a usage summary for the API, and names the links in it. Recording a click schedules no checkpoint, so a read that
 * finds more than a page of new clicks stores one. The next read then starts from there.
 */
export async function readNamedSummary(
  groupBy: string,
  readPage: (after?: number) => Promise<Page>,
  deps: ServerDeps,
): Promise<UsageSummary> {
  const { convex } = deps;
  let first = await readPage();
  const { behind } = first;
  if (behind !== undefined) {
    for (let hasMore = true; hasMore;)
      hasMore = await retryAbortedCall(() => convex.mutation(convexApi.usage.summarizeClicks, behind), deps);
    first = await readPage();
  }
  const summary = await readSummary(groupBy, async (after) =>
    after === undefined ? first : readPage(after),
  );
  if (groupBy !== "link") return summary;
  const links = await convex.query(convexApi.links.names, { linkIds: summary.groups.map(({ key }) => key) });
  return { ...summary, groups: summary.groups.map((group, index) => ({ ...group, link: links[index] })) };
}
