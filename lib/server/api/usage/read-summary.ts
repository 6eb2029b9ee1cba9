import { readSummary, type UsageSummary } from "../../../rules/usage/summary.ts";
import { retryAbortedCall } from "../../backend/conflict-retry.ts";
import { type CallResult, convexApi } from "../../backend/convex-functions.ts";
import type { RouteContext } from "../route.ts";

type Page = CallResult<typeof convexApi.usage.summaryPage>;

/**
 * Reads a usage summary for the API, and names the links in it. Recording a click schedules no checkpoint, so a read that
 * finds more than a page of new clicks stores one. The next read then starts from there.
 */
export async function readNamedSummary(
  groupBy: string,
  readPage: (after?: number) => Promise<Page>,
  { backend, deps, params }: Pick<RouteContext<unknown, unknown>, "backend" | "deps" | "params">,
): Promise<UsageSummary> {
  const { convex } = deps;
  const inTurn = <Result>(call: () => Promise<Result>) => backend.inTurn(call, params.accountId);
  let first = await readPage();
  const { behind } = first;
  if (behind !== undefined) {
    for (let hasMore = true; hasMore;)
      hasMore = await inTurn(() =>
        retryAbortedCall(() => convex.mutation(convexApi.usage.summarizeClicks, behind), deps),
      );
    first = await readPage();
  }
  const summary = await readSummary(groupBy, async (after) =>
    after === undefined ? first : readPage(after),
  );
  if (groupBy !== "link") return summary;
  const linkIds = summary.groups.map(({ key }) => key);
  const links = await inTurn(() => convex.query(convexApi.links.names, { linkIds }));
  return { ...summary, groups: summary.groups.map((group, index) => ({ ...group, link: links[index] })) };
}
