import { entryPageGuard, pageGuard, type SynchronousGuard, signInGuard } from "./guards.ts";

/**
 * The rate limit for a group of paths that Next.js serves. Next.js runs on the same thread as the API. The first group
 * that matches a request applies.
 */
export interface GuardedPaths {
  readonly matches: RegExp;
  /** Null for paths without a limit. */
  readonly guard: SynchronousGuard | null;
}

/**
 * The CPU time, in milliseconds, that one request deducts from its client's allowance. Each value is at least twice
 * what `npm run bench:pages` measures, to cover garbage collection and a busy machine.
 */
export const PAGE_CPU_COST_MS = { apiReference: 250, guide: 50, page: 25, openApi: 20 } as const;

export const guardedPaths: readonly GuardedPaths[] = [
  { matches: /^\/api\/auth\//, guard: signInGuard() },
  { matches: /^\/docs\/api$/, guard: pageGuard(PAGE_CPU_COST_MS.apiReference) },
  { matches: /^\/docs\//, guard: pageGuard(PAGE_CPU_COST_MS.guide) },
  { matches: /^\/(?:billing\/usage|ops\/sign-in|api\/model-jobs)$/, guard: entryPageGuard() },
  // Signed-in pages and static files have no rate limit. Without a session, a signed-in page only returns a redirect.
  // Static files are exempt because many visitors can share an address, and one refused script breaks a page.
  { matches: /^\/(?:app|ops)(?:\/|$)/, guard: null },
  {
    matches:
      /^\/(?:_next\/static\/.*|favicon\.ico|icon\.svg|assets\/(?:overview|customer|hosted-(?:page|billing|credits)|link)\.png|assets\/(?:job|click|inbox)\.svg)$/,
    guard: null,
  },
  // Any other path renders a page, even if it is only the "not found" page.
  { matches: /^\//, guard: pageGuard(PAGE_CPU_COST_MS.page) },
];
