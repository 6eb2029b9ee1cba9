import { expect, vi } from "vitest";
import { LimitCounters } from "../../../lib/local-convex/limits.ts";
import { CLICKS_PER_BATCH_MAX } from "../../../lib/rules/links/click.ts";
import { SERVER_SECRET } from "../../helpers/backend.ts";
import { classifyRequest } from "../../../lib/rules/links/classify.ts";
import { convexApi } from "../../../lib/server/backend/convex-functions.ts";
import { createRedirectHandler } from "../../../lib/server/redirect/handler.ts";
import type { openProduct } from "../../helpers/product.ts";

let keysMade = 0;

/** Records clicks as the web server does, and returns their keys. */
export async function recordClicks(
  backend: { nowMs(): number; mutation(path: string, args: never): Promise<unknown> },
  linkId: string,
  count: number,
  fields: object = {},
) {
  const clicks = Array.from({ length: count }, () => ({
    key: (++keysMade).toString(16).padStart(32, "0"),
    linkId,
    accountId: "",
    atMs: Math.floor(backend.nowMs()),
    served: "target",
    class: "billable",
    rule: "no rule against it",
    referrer: null,
    agent: "Mozilla/5.0",
    ...fields,
  }));
  for (let start = 0; start < count;) {
    const batch = clicks.slice(start, start + CLICKS_PER_BATCH_MAX);
    const args = { serverSecret: SERVER_SECRET, linkId, accountId: "", clicks: batch };
    const result = (await backend.mutation("clicks:record", args as never)) as { count: number };
    expect(result).toMatchObject({ kind: "written", count: expect.toSatisfy((taken) => taken > 0) });
    start += result.count;
  }
  return clicks.map(({ key }) => key);
}

export async function countDocumentsRead(work: () => Promise<unknown>) {
  const reads = vi.spyOn(LimitCounters.prototype, "countRead");
  try {
    await work();
    return reads.mock.calls.length;
  } finally {
    reads.mockRestore();
  }
}

/** A web server without a cache. It records each visit at once, and returns the response. */
export function visitorOf({
  convex,
  backend,
}: Pick<Awaited<ReturnType<typeof openProduct>>, "convex" | "backend">) {
  const handle = createRedirectHandler({
    resolve: (code) => convex.query(convexApi.links.resolve, { code }),
    admit: () => true,
    isAllowedTarget: () => true,
    classify: classifyRequest,
    async record(click) {
      const { kind } = await convex.mutation(convexApi.clicks.record, {
        linkId: click.linkId,
        accountId: "",
        clicks: [click],
      });
      return kind === "written";
    },
    newKey: () => (++keysMade).toString(16).padStart(32, "0"),
    nowMs: () => Math.floor(backend.nowMs()),
    log: () => undefined,
  });
  const browser = { "user-agent": "Mozilla/5.0 (X11; Linux x86_64) Chrome/140.0 Safari/537.36" };
  return (code = "sale", { method = "GET", headers = {} } = {}) =>
    handle(new Request(`http://localhost/${code}`, { method, headers: { ...browser, ...headers } }));
}
