"use client";

import { useEffect, useState, useSyncExternalStore } from "react";

export type PortalRead<Value> =
  | { readonly kind: "loading" }
  | { readonly kind: "read"; readonly value: Value }
  /** The link has expired, is incomplete, or its customer was deleted. */
  | { readonly kind: "invalid" }
  | { readonly kind: "failed" };

const LOADING = { kind: "loading" } as const;
const STORED_TOKEN = "holdfast-portal-token";
const RELOAD = "holdfast-portal-reload";
/** When to read again after a payment, which Stripe reports within seconds. */
const RELOADS_AFTER_MS = [2000, 4000, 7000, 12_000, 20_000, 40_000];

const checkoutState = (): string | null => new URLSearchParams(window.location.search).get("checkout");
export const isBackFromPayment = (): boolean => checkoutState() === "done";
const isBackFromBilling = (): boolean => new URLSearchParams(window.location.search).has("billing");

/** Reads every part of the page again. */
export const reloadPortal = (): void => void window.dispatchEvent(new Event(RELOAD));

/** The tab's own storage. Where a browser blocks it, the customer returns from Checkout to a page that asks for a new link. */
function tabStorage(): Storage | null {
  try {
    return window.sessionStorage;
  } catch {
    return null;
  }
}

/** Stripe's return URLs have no token, so it waits in this tab. */
export function leaveForStripe(token: string, url: string): void {
  tabStorage()?.setItem(STORED_TOKEN, token);
  window.location.assign(url);
}

function onHashChange(notify: () => void): () => void {
  window.addEventListener("hashchange", notify);
  return () => window.removeEventListener("hashchange", notify);
}

function readFragment(): string {
  return (
    window.location.hash.slice(1) ||
    (checkoutState() === null && !isBackFromBilling() ? "" : (tabStorage()?.getItem(STORED_TOKEN) ?? ""))
  );
}

/** The token in the URL's fragment; null on the server. Other fragments, such as the skip link's, keep the last token. */
export function usePortalToken(): string | null {
  const fragment = useSyncExternalStore(onHashChange, readFragment, () => null);
  const [token, setToken] = useState<string | null>(null);
  if (fragment !== null && fragment !== token && (token === null || fragment.startsWith("hf_")))
    setToken(fragment);
  useEffect(() => {
    const timers =
      isBackFromPayment() || isBackFromBilling()
        ? RELOADS_AFTER_MS.map((ms) => setTimeout(reloadPortal, ms))
        : [];
    return () => timers.forEach(clearTimeout);
  }, []);
  return token;
}

function portalRequest(token: string, path: string, init: RequestInit): Promise<Response> {
  const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
  return fetch(`/api/v1/portal/${path}`, { ...init, headers, credentials: "omit" });
}

/** Returns the response's body, or why there is none. */
export async function postPortal<Value>(
  token: string,
  path: string,
  fields?: object,
  method: "POST" | "DELETE" = "POST",
): Promise<Value | string> {
  try {
    const response = await portalRequest(token, path, { method, body: JSON.stringify(fields) });
    if (response.status === 401) return "This link has expired. Ask for a new one.";
    const body: unknown = await response.json();
    return response.ok ? (body as Value) : (body as { detail: string }).detail;
  } catch {
    return `There was no response. Try again${path === "purchases" ? ": you will not be charged twice" : ""}.`;
  }
}

async function read<Value>(token: string, path: string, signal: AbortSignal): Promise<PortalRead<Value>> {
  if (!/^[\w-]+$/.test(token)) return { kind: "invalid" };
  try {
    const response = await portalRequest(token, path, { signal });
    if (response.ok) return { kind: "read", value: (await response.json()) as Value };
    return { kind: response.status === 401 || response.status === 403 ? "invalid" : "failed" };
  } catch {
    return { kind: "failed" };
  }
}

/** Reads one route of the hosted page. If a reload fails, the last value stays, and with it an open purchase. */
export function usePortal<Value>(token: string, path: string): PortalRead<Value> {
  const [last, setLast] = useState<{ path: string; result: PortalRead<Value> } | null>(null);
  useEffect(() => {
    const stop = new AbortController();
    const load = (): void =>
      void read<Value>(token, path, stop.signal).then((result) => {
        if (!stop.signal.aborted)
          setLast((before) =>
            result.kind === "failed" && before?.path === path ? before : { path, result },
          );
      });
    load();
    window.addEventListener(RELOAD, load, { signal: stop.signal });
    return () => stop.abort();
  }, [token, path]);
  return last?.path === path ? last.result : LOADING;
}
