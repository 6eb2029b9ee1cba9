"use client";

import { type ComponentType, type ReactNode, useEffect, useEffectEvent, useState } from "react";
import { toast } from "../ui/toast.tsx";

/**
 * Makes a dialog whose script loads when it is first rendered. If the script cannot be loaded, the dialog closes, and
 * opening it tries again. React's `lazy` would fail the whole page, and remember that failure.
 */
export function lazyDialog<Props extends { isOpen: boolean; onClose: () => void }>(
  load: () => Promise<ComponentType<Props>>,
): ComponentType<Props> {
  return function LazyDialog(props: Props): ReactNode {
    const [loaded, setLoaded] = useState<{ Dialog: ComponentType<Props> }>();
    const { isOpen, onClose } = props;
    const onFailure = useEffectEvent((wasOpen: boolean): void => {
      // A closed dialog only loads ahead of time.
      if (!wasOpen) return;
      toast.failed("The dialog could not be opened", "Check your connection and try again.");
      onClose();
    });
    useEffect(() => {
      if (loaded === undefined)
        load().then(
          (Dialog) => setLoaded({ Dialog }),
          () => onFailure(isOpen),
        );
    }, [loaded, isOpen]);
    return loaded && <loaded.Dialog {...props} />;
  };
}
