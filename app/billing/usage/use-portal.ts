"use client";

import { useEffect, useState, useSyncExternalStore } from "react";

export type PortalRead<Value> =
  | { readonly kind: "loading" }
  | { readonly kind: "read"; readonly value: Value }
  /** The link has expired, is incomplete, or its customer was deleted. */
  | { readonly kind: "invalid" }
  | { readonly kind: "failed" };

const LOADING = { kind: "loading" } as const;

function onHashChange(notify: () => void): () => void {
  window.addEventListener("hashchange", notify);
  return () => window.removeEventListener("hashchange", notify);
}

/** The token in the URL's fragment; null on the server. Other fragments, such as the skip link's, keep the last token. */
export function usePortalToken(): string | null {
  const fragment = useSyncExternalStore(
    onHashChange,
    () => window.location.hash.slice(1),
    () => null,
  );
  const [token, setToken] = useState<string | null>(null);
  if (fragment !== null && fragment !== token && (token === null || fragment.startsWith("hf_")))
    setToken(fragment);
  return token;
}

async function read<Value>(token: string, path: string, signal: AbortSignal): Promise<PortalRead<Value>> {
  if (!/^[\w-]+$/.test(token)) return { kind: "invalid" };
  try {
    const headers = { authorization: `Bearer ${token}` };
    const response = await fetch(`/api/v1/portal/${path}`, { headers, signal, credentials: "omit" });
    if (response.ok) return { kind: "read", value: (await response.json()) as Value };
    return { kind: response.status === 401 || response.status === 403 ? "invalid" : "failed" };
  } catch {
    return { kind: "failed" };
  }
}

/** Reads one route of the hosted page. */
export function usePortal<Value>(token: string, path: string): PortalRead<Value> {
  const [last, setLast] = useState<{ path: string; result: PortalRead<Value> } | null>(null);
  useEffect(() => {
    const stop = new AbortController();
    void read<Value>(token, path, stop.signal).then((result) => {
      if (!stop.signal.aborted) setLast({ path, result });
    });
    return () => stop.abort();
  }, [token, path]);
  return last?.path === path ? last.result : LOADING;
}
