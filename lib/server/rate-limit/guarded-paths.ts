import { pageHold, signInHold, type Visit } from "./guards.ts";
import type { PlainResponse } from "../http/messages.ts";

/** Paths that Next answers and a client may not ask for without end. */
export interface GuardedPaths {
  readonly matches: (pathname: string) => boolean;
  /** The answer to a request that has to wait; null when it may pass. */
  readonly hold: (visit: Visit) => PlainResponse | null;
}

/** Pages for everybody are rendered anew for each request, by the process that answers the API. */
export const guardedPaths: readonly GuardedPaths[] = [
  { matches: (pathname) => pathname.startsWith("/api/auth/"), hold: signInHold() },
  {
    matches: (pathname) => /^\/(?:docs(?:\/.*)?|llms\.txt|billing\/.*|ops\/sign-in)?$/.test(pathname),
    hold: pageHold(),
  },
  { matches: (pathname) => pathname === "/api/model-jobs", hold: pageHold() },
];
