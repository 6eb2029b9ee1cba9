import { KnownCredentials, shownBy } from "../auth/credential.ts";
import { type Admission, pageGuard, type SyncGuard, signInGuard, type Visit } from "./guards.ts";

/** Paths that Next.js answers, on the thread that also serves the API. The first match applies. */
export interface GuardedPaths {
  readonly matches: RegExp;
  readonly guard: SyncGuard;
}

/**
 * What a request takes from its client's allowance, in milliseconds of CPU time. Each is at least twice what `npm run bench:pages`
 * measures, to cover garbage collection and a busy machine.
 */
export const COST_MS = { apiReference: 250, guide: 50, page: 25, openApi: 20, unrendered: 5 } as const;

const unrendered = pageGuard(COST_MS.unrendered);
const sessions = new KnownCredentials();

/** A signed-in user keeps the screens and their files when another client at the same address has spent the allowance. */
function admitFile(visit: Visit): Admission {
  const shown = shownBy(visit.request);
  return shown !== null && sessions.isGood(shown) ? null : unrendered.admit(visit);
}

/** Without a valid session, a screen is a redirect. So a screen that renders proves its session. */
function admitScreen(visit: Visit): Admission {
  const { request } = visit;
  const shown = shownBy(request);
  const refusal = admitFile(visit);
  if (refusal !== null || shown === null) return refusal;
  const answered = (status: number): null => {
    sessions.note(shown, status === 200 ? 200 : 401);
    return null;
  };
  return { request, answered };
}

export const guardedPaths: readonly GuardedPaths[] = [
  { matches: /^\/api\/auth\//, guard: signInGuard() },
  { matches: /^\/docs\/api$/, guard: pageGuard(COST_MS.apiReference) },
  { matches: /^\/docs\//, guard: pageGuard(COST_MS.guide) },
  { matches: /^\/(?:app|ops(?!\/sign-in))(?:\/|$)/, guard: { admit: admitScreen } },
  {
    matches: /^\/(?:_next\/static\/.*|favicon\.ico|icon\.svg)$/,
    guard: { admit: admitFile },
  },
  { matches: /^\/api\/model-jobs$/, guard: unrendered },
  // Any other path renders a page, if only "not found".
  { matches: /^\//, guard: pageGuard(COST_MS.page) },
];
