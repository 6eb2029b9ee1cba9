"use client";

import { useEffect, useRef, useState } from "react";
import { toast } from "../../components/toast.tsx";
import type { MadeKey } from "./secret-dialog.tsx";

/**
 * The keys that are still to be shown. Those that were asked for offline come together when the connection is back, and
 * maybe after their reader has left this screen.
 */
export function useMadeKeys(): { made: MadeKey | null; show: (made: MadeKey) => void; close: () => void } {
  const [waiting, setWaiting] = useState<readonly MadeKey[]>([]);
  const isHere = useRef(false);
  useEffect(() => {
    isHere.current = true;
    return () => {
      isHere.current = false;
    };
  }, []);
  return {
    made: waiting[0] ?? null,
    show: (made: MadeKey) => {
      if (isHere.current) setWaiting((before) => [...before, made]);
      else toast.kept(`The secret for ${made.name} was not displayed`, "Rotate the key to get a new secret.");
    },
    close: () => setWaiting(([, ...later]) => later),
  };
}
