"use client";

import { useConvexAuth } from "convex/react";
import { type ReactNode, useEffect } from "react";
import { toast } from "../ui/toast.tsx";

/** The user's name and email. When the session ends, they go with the toasts, because someone else may use the screen. */
export function SignedInUser({ name, email }: { name: string; email: string | null }): ReactNode {
  const { isLoading, isAuthenticated } = useConvexAuth();
  const hasEnded = !isLoading && !isAuthenticated;
  useEffect(() => {
    if (hasEnded) toast.close();
  }, [hasEnded]);
  if (hasEnded) return null;
  return (
    <p className="text-sm">
      <span className="line-clamp-2 font-medium break-words" title={name}>
        {name}
      </span>
      {email !== null && email !== name && (
        <span className="block truncate text-xs text-muted" title={email}>
          {email}
        </span>
      )}
    </p>
  );
}
