"use client";

import { ConvexProviderWithAuth } from "convex/react";
import { type ReactNode, useCallback, useEffect, useMemo, useState } from "react";
import { RetryingClient } from "./retrying-client.ts";
import { fetchToken, onSignOut } from "./session-token.ts";

const OPTIONS = {
  skipConvexDeploymentUrlCheck: true,
  expectAuth: true,
  // Else each page that opens would spend a refresh token, and who leaves it at once would never get the next one.
  initialAuthTokenReuse: true,
} as const;

/** The live connection of the screens: Convex's own client, signed in with the token of the session. */
export function Live({ convexUrl, children }: { convexUrl: string; children: ReactNode }) {
  const [client] = useState(() => new RetryingClient(convexUrl, OPTIONS));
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
  // The page was rendered for a session, so there is one until the server, or another tab, says otherwise.
  const [isAuthenticated, setIsAuthenticated] = useState(true);
  useEffect(() => onSignOut(() => setIsAuthenticated(false)), []);
  return useMemo(
    () => ({ isLoading: false, isAuthenticated, fetchAccessToken }),
    [isAuthenticated, fetchAccessToken],
  );
}
