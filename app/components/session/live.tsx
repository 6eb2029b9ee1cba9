"use client";

import { ConvexProviderWithAuth } from "convex/react";
import { type ReactNode, useCallback, useEffect, useMemo, useState } from "react";
import { fetchToken, onSignOut } from "./session-token.ts";
import { createSessionClient } from "./session-client.ts";

const OPTIONS = {
  skipConvexDeploymentUrlCheck: true,
  expectAuth: true,
  // Keep using the initial token instead of renewing it immediately. A renewal on every page load would spend the
  // refresh token, and a user who left right away would never receive the replacement.
  initialAuthTokenReuse: true,
} as const;

/** Provides the Convex client for live queries, authenticated with the session's token. */
export function LiveQueryProvider({
  convexUrl,
  sessionId,
  children,
}: {
  convexUrl: string;
  sessionId?: string;
  children: ReactNode;
}) {
  const [client] = useState(() => createSessionClient(convexUrl, sessionId, OPTIONS));
  return (
    // oxlint-disable-next-line react/hooks -- the provider calls it as a hook
    <ConvexProviderWithAuth client={client} useAuth={useSessionToken}>
      {children}
    </ConvexProviderWithAuth>
  );
}

function useSessionToken() {
  const fetchAccessToken = useCallback(
    ({ forceRefreshToken }: { forceRefreshToken: boolean }) => fetchToken(forceRefreshToken),
    [],
  );
  // The page was rendered for a valid session, so assume that the user is signed in until the server or another tab
  // ends the session.
  const [isAuthenticated, setIsAuthenticated] = useState(true);
  useEffect(() => onSignOut(() => setIsAuthenticated(false)), []);
  return useMemo(
    () => ({ isLoading: false, isAuthenticated, fetchAccessToken }),
    [isAuthenticated, fetchAccessToken],
  );
}
