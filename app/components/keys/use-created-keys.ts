"use client";

import { useEffect, useRef, useState } from "react";
import { toast } from "../ui/toast.tsx";
import type { CreatedKey } from "./secret-dialog.tsx";

/**
 * Queues new API keys until their secrets have been shown. A queue is needed because keys that were requested offline
 * all arrive together when the connection returns, possibly after the user has left the screen.
 */
export function useCreatedKeys(): {
  made: CreatedKey | null;
  show: (made: CreatedKey) => void;
  close: () => void;
} {
  const [waiting, setWaiting] = useState<readonly CreatedKey[]>([]);
  const isHere = useRef(false);
  useEffect(() => {
    isHere.current = true;
    return () => {
      isHere.current = false;
    };
  }, []);
  return {
    made: waiting[0] ?? null,
    show: (made: CreatedKey) => {
      if (isHere.current) setWaiting((before) => [...before, made]);
      else
        toast.persistent(
          `The secret for ${made.name} was not displayed`,
          "Rotate the key to get a new secret.",
        );
    },
    close: () => setWaiting(([, ...later]) => later),
  };
}
