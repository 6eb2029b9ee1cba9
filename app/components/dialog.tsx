"use client";

import { AlertDialog } from "@base-ui/react/alert-dialog";
import { Dialog as Base } from "@base-ui/react/dialog";
import { X } from "lucide-react";
import { type ReactNode, type RefObject, useLayoutEffect, useRef } from "react";
import { Button, buttonClass } from "./button.tsx";
import { mayClose } from "./dialog-closing.ts";
import { FormError } from "./field.tsx";
import { toast } from "./toast.tsx";
import { type DialogSending, useSending } from "./use-sending.ts";

const BACKDROP =
  "fixed inset-0 z-40 bg-black/45 transition-opacity duration-150 data-ending-style:opacity-0 data-starting-style:opacity-0";
const POPUP =
  "fixed top-1/2 left-1/2 z-50 flex max-h-[calc(100dvh-2rem)] w-[calc(100vw-2rem)] -translate-x-1/2 -translate-y-1/2 flex-col gap-4 overflow-y-auto rounded-xl border border-line bg-card p-5 text-ink shadow-2xl outline-none transition-[scale,opacity] duration-150 data-ending-style:scale-98 data-ending-style:opacity-0 data-starting-style:scale-98 data-starting-style:opacity-0 sm:p-6";

/**
 * Where the focus starts: on the first field or button. Where fingers type it is on the window itself, or the keyboard
 * would come up over what is to be read first.
 */
const firstFocus = (popup: RefObject<HTMLElement | null>) =>
  window.matchMedia("(pointer: coarse)").matches ? popup.current : true;

/**
 * Lets go of the focus with the closing. The browser takes it out of what is inert as well, but some frames later, and an
 * Enter in between would send the form once more.
 */
function useLetGo(isOpen: boolean, popup: RefObject<HTMLElement | null>): void {
  useLayoutEffect(() => {
    const focused = document.activeElement;
    if (!isOpen && focused instanceof HTMLElement && popup.current?.contains(focused)) focused.blur();
  }, [isOpen, popup]);
}

/**
 * A window over the screen. The focus stays in it, and returns to where it was. Escape and a click beside it close it,
 * as far as nothing is lost with that. While it fades out it takes nothing more: a second press would send its form again.
 */
export function Dialog(props: {
  isOpen: boolean;
  onClose: () => void;
  /** There is more to read in it than to do: the focus starts on no button, which may be far down, or still to come. */
  isForReading?: boolean;
  /** What it shows cannot be had again: only its buttons close it. */
  isShownOnce?: boolean;
  /** Of a dialog that sends something. */
  sending?: Pick<DialogSending<unknown>, "isHeld" | "isStuck">;
  title: string;
  description?: ReactNode;
  isWide?: boolean;
  children: ReactNode;
}) {
  const { isShownOnce = false, sending, onClose } = props;
  const isHeld = sending?.isHeld === true;
  const isFilled = useRef(false);
  const popup = useRef<HTMLDivElement>(null);
  useLetGo(props.isOpen, popup);
  return (
    <Base.Root
      open={props.isOpen}
      onOpenChange={(isOpen, { reason }) => {
        if (!isOpen && mayClose(reason, { isHeld, isFilled: isFilled.current, isShownOnce })) onClose();
      }}
      onOpenChangeComplete={(isOpen) => {
        if (!isOpen) isFilled.current = false;
      }}
    >
      <Base.Portal>
        <Base.Backdrop className={BACKDROP} />
        <Base.Popup
          ref={popup}
          inert={!props.isOpen}
          initialFocus={props.isForReading === true ? popup : () => firstFocus(popup)}
          className={`${POPUP} ${props.isWide === true ? "sm:max-w-2xl" : "sm:max-w-lg"}`}
          onInput={() => {
            isFilled.current = true;
          }}
        >
          <div className="flex min-w-0 flex-col gap-1 pr-11">
            <Base.Title className="text-lg font-semibold">{props.title}</Base.Title>
            {props.description !== undefined && (
              <Base.Description render={<div />} className="text-sm text-muted">
                {props.description}
              </Base.Description>
            )}
          </div>
          {props.children}
          {sending !== undefined && <StuckNote isStuck={sending.isStuck} />}
          {/* Last, so that neither the first focus nor a second Enter is on it. */}
          <Base.Close
            aria-label="Close"
            disabled={isHeld}
            className={`${buttonClass("ghost", "sm")} absolute top-4 right-3 sm:top-5 sm:right-4`}
          >
            <X aria-hidden className="size-4" />
          </Base.Close>
        </Base.Popup>
      </Base.Portal>
    </Base.Root>
  );
}

/** The row of buttons at the end of a dialog. */
export function DialogActions({ children }: { children: ReactNode }) {
  return <div className="flex flex-wrap justify-end gap-2 pt-1">{children}</div>;
}

/** What becomes of an act that was sent while the connection is away. */
function StuckNote({ isStuck }: { isStuck: boolean }) {
  return (
    <p role="status" className="text-sm text-warn empty:hidden">
      {isStuck &&
        "You are offline. The request will be sent when you reconnect, even if you close this dialog. Keep this tab open."}
    </p>
  );
}

/**
 * Asks before an act that cannot be undone. It stays open while the act is on its way, and when `act` throws: then no
 * answer came. An answer, also one that refuses, closes it; `act` tells the reader which it was.
 */
export function ConfirmDialog(props: {
  isOpen: boolean;
  onClose: () => void;
  title: string;
  /** What will happen, and to what. */
  children: ReactNode;
  /** What has to be given first, such as a text to type; `isReady` says whether it was. */
  fields?: ReactNode;
  isReady?: boolean;
  confirm: string;
  /** What not doing it is called. */
  cancel?: string;
  look?: "danger" | "primary";
  act: () => Promise<void>;
}) {
  const { isOpen, onClose, title, act } = props;
  const { isBusy, isStuck, isHeld, fault, send, close } = useSending<string>(onClose);
  const popup = useRef<HTMLDivElement>(null);
  useLetGo(isOpen, popup);

  const onConfirm = () =>
    send(() => act().then(() => null), {
      noAnswer: "The request failed. Try again.",
      onDone: onClose,
      onLateFault: () => toast.failed("Action failed", `The request for “${title}” failed.`),
    });

  return (
    <AlertDialog.Root open={isOpen} onOpenChange={(next) => !next && !isHeld && close()}>
      <AlertDialog.Portal>
        <AlertDialog.Backdrop className={BACKDROP} />
        <AlertDialog.Popup
          ref={popup}
          inert={!isOpen}
          initialFocus={() => firstFocus(popup)}
          className={`${POPUP} sm:max-w-md`}
        >
          <AlertDialog.Title className="text-lg font-semibold">{title}</AlertDialog.Title>
          <AlertDialog.Description render={<div />} className="flex flex-col gap-2 text-sm text-muted">
            {props.children}
          </AlertDialog.Description>
          {props.fields}
          <FormError error={fault} />
          <StuckNote isStuck={isStuck} />
          <DialogActions>
            <AlertDialog.Close disabled={isHeld} className={buttonClass("secondary")}>
              {isStuck ? "Close" : (props.cancel ?? "Go back")}
            </AlertDialog.Close>
            <Button
              look={props.look ?? "danger"}
              isBusy={isBusy}
              disabled={props.isReady === false}
              onClick={() => void onConfirm()}
            >
              {props.confirm}
            </Button>
          </DialogActions>
        </AlertDialog.Popup>
      </AlertDialog.Portal>
    </AlertDialog.Root>
  );
}
