import { type Infer, v } from "convex/values";
import { checkCustomCode, randomCode, shortUrl } from "../../../lib/links/code";
import type { FieldError } from "../../../lib/shared/problem";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { billedUnitsOf, findLinkByCode, shortLinks } from "./counters";

/** A random code is taken once in a thousand tries at ten million links. */
const CODE_TRIES_MAX = 5;

export const linkValidator = v.object({
  id: v.string(),
  code: v.string(),
  url: v.string(),
  target: v.string(),
  displayHost: v.string(),
  title: v.string(),
  capUnits: v.union(v.number(), v.null()),
  overCapTarget: v.union(v.string(), v.null()),
  isActive: v.boolean(),
  billedUnits: v.number(),
  createdAtMs: v.number(),
});
export type LinkView = Infer<typeof linkValidator>;

export function invalid(errors: readonly FieldError[]) {
  return { kind: "invalid" as const, errors: [...errors] };
}

export function codeFaults(wanted: string | undefined): FieldError[] {
  if (wanted === undefined) return [];
  const checked = checkCustomCode(wanted);
  return checked.kind === "ok" ? [] : [{ path: "code", message: `code ${checked.message}` }];
}

export async function freeCode(ctx: MutationCtx): Promise<string> {
  for (let tries = 0; tries < CODE_TRIES_MAX; tries++) {
    const code = randomCode((count) => crypto.getRandomValues(new Uint8Array(count)));
    if ((await findLinkByCode(ctx, code)) === null) return code;
  }
  throw new Error(`${CODE_TRIES_MAX} random codes were all taken`);
}

/** A link by the id a caller sent, only when it belongs to the account and is not deleted. */
export async function findOwnLink(
  ctx: Pick<QueryCtx, "db">,
  accountId: Id<"accounts">,
  linkId: string,
): Promise<Doc<"links"> | null> {
  const id = ctx.db.normalizeId("links", linkId);
  const link = id === null ? null : await ctx.db.get(id);
  return link?.accountId === accountId && link.deletedAtMs === null ? link : null;
}

export function isActive({ inactiveSinceMs }: Doc<"links">): boolean {
  return inactiveSinceMs === null;
}

/** Disabling twice keeps the first instant. */
export function inactiveSince(link: Doc<"links">, shallBeActive: boolean): number | null {
  return shallBeActive ? null : (link.inactiveSinceMs ?? Date.now());
}

export async function view(ctx: Pick<QueryCtx, "db">, link: Doc<"links">): Promise<LinkView> {
  const { _id: id, code, location, displayHost, title, capUnits, overCapLocation, createdAtMs } = link;
  return {
    id,
    code,
    url: shortUrl(shortLinks().baseUrl, code),
    target: location,
    displayHost,
    title,
    capUnits,
    overCapTarget: overCapLocation,
    isActive: isActive(link),
    billedUnits: await billedUnitsOf(ctx, id),
    createdAtMs,
  };
}

/** Rows come by hour, then class, then shard. */
export function byHour(rows: readonly Doc<"linkStats">[]) {
  const hours: { hourMs: number; clicks: Record<string, number> }[] = [];
  for (const { hourMs, class: clickClass, count } of rows) {
    let hour = hours.at(-1);
    if (hour?.hourMs !== hourMs) {
      hour = { hourMs, clicks: {} };
      hours.push(hour);
    }
    hour.clicks[clickClass] = (hour.clicks[clickClass] ?? 0) + count;
  }
  return hours;
}
