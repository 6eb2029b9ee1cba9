"use client";

import { createContext, type ReactNode, useContext } from "react";

const ReadOnly = createContext(false);

export function ReadOnlyProvider(props: { isReadOnly: boolean; children: ReactNode }): ReactNode {
  return <ReadOnly value={props.isReadOnly}>{props.children}</ReadOnly>;
}

export const useIsReadOnly = (): boolean => useContext(ReadOnly);

/** Hides controls from a read-only operator key. The backend refuses its changes in any case. */
export function AdminOnly({ children }: { children: ReactNode }): ReactNode {
  return useIsReadOnly() ? null : children;
}
