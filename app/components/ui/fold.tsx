"use client";

import { ChevronRight } from "lucide-react";
import { createContext, type ReactNode, useContext, useState } from "react";

const AreFieldsLocked = createContext(false);

/** Fields that can only be read if `isLocked`. That also disables their folds, so those with values start open. */
export function LockableFields({
  isLocked,
  children,
}: {
  isLocked: boolean;
  children: ReactNode;
}): ReactNode {
  return (
    <fieldset disabled={isLocked} className="flex min-w-0 flex-col gap-6">
      <AreFieldsLocked value={isLocked}>{children}</AreFieldsLocked>
    </fieldset>
  );
}

/**
 * Fields that are hidden until the user opens them. While it is closed, it shows `summary`, which must name every
 * value inside. It opens by itself for an error, and stays open until the error is fixed.
 */
export function Fold(props: {
  title: ReactNode;
  summary: readonly string[];
  /** Shown instead of an empty summary. */
  emptyText: string;
  hasError: boolean;
  isOpenAtFirst?: boolean;
  /** Keeps closed fields in the form, for inputs that hold their own values. */
  keepsFields?: boolean;
  className?: string;
  children: ReactNode;
}): ReactNode {
  const { summary, hasError } = props;
  const mustShow = useContext(AreFieldsLocked) && summary.length > 0;
  const [isOpen, setIsOpen] = useState(mustShow || (props.isOpenAtFirst ?? false));
  if (hasError && !isOpen) setIsOpen(true);
  return (
    <div className={`flex flex-col gap-4 ${props.className ?? ""}`}>
      <button
        type="button"
        aria-expanded={isOpen}
        onClick={() => setIsOpen(!isOpen)}
        className="group -m-1.5 flex cursor-pointer items-start gap-1.5 rounded-md p-1.5 text-left text-sm"
      >
        <ChevronRight
          aria-hidden
          className={`mt-0.5 size-4 shrink-0 text-muted transition-transform group-hover:text-ink ${isOpen ? "rotate-90" : ""}`}
        />
        <span className="flex min-w-0 flex-wrap items-baseline gap-x-3 gap-y-1">
          <span className="font-medium group-hover:text-accent">{props.title}</span>{" "}
          {!isOpen && summary.length === 0 && <span className="text-muted">{props.emptyText}</span>}
          {!isOpen && summary.length > 0 && (
            <span className="flex min-w-0 flex-wrap gap-1.5">
              {summary.map((text) => (
                <span
                  key={text}
                  className="max-w-64 truncate rounded-full bg-accent-soft px-2 py-0.5 text-xs font-medium text-accent"
                >
                  {text}
                </span>
              ))}
            </span>
          )}
        </span>
      </button>
      {props.keepsFields ? (
        <div className={isOpen ? "contents" : "hidden"}>{props.children}</div>
      ) : (
        isOpen && props.children
      )}
    </div>
  );
}

/** A section of a screen that shows only its title and `about` until the user opens it. */
export function FoldedPanel(props: {
  title: string;
  about: string;
  hasError?: boolean;
  isOpenAtFirst?: boolean;
  children: ReactNode;
}): ReactNode {
  const { title, about, hasError = false, ...rest } = props;
  return (
    <section aria-label={title} className="rounded-xl border border-line bg-card p-4 shadow-xs sm:p-6">
      <Fold
        title={<span className="text-base/5 font-semibold">{title}</span>}
        summary={[]}
        emptyText={about}
        hasError={hasError}
        {...rest}
      />
    </section>
  );
}
