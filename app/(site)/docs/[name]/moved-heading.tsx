"use client";

import { useEffect } from "react";

/** Follows a link to a heading that has moved. The server cannot, because browsers do not send the fragment. */
export function MovedHeading({ targets }: { targets: ReadonlyMap<string, string> }): null {
  useEffect(() => {
    const target = targets.get(location.hash);
    if (target !== undefined) location.replace(target);
  }, [targets]);
  return null;
}
