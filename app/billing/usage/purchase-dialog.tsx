"use client";

import { type ReactNode, useState } from "react";
import type { PurchaseResult } from "../../../convex/tables/validators.ts";
import { Button, buttonClass } from "../../components/button.tsx";
import { Dialog, DialogActions } from "../../components/dialog.tsx";
import { FormError } from "../../components/field.tsx";
import { Notice } from "../../components/notice.tsx";
import { leaveForCheckout, portalRequest, reloadPortal } from "./use-portal.ts";

/** An offer in the words of the page. */
export interface Choice {
  readonly id: string;
  readonly verb: string;
  readonly title: string;
  readonly name: string;
  readonly price: string;
  readonly terms: string;
  readonly payment: string;
  readonly confirm: string;
}

const RESULTS = {
  changed: ["good", "Your plan was upgraded"],
  pending: ["info", "Your request was accepted. The plan changes once Stripe applies it"],
  payment_required: ["warn", "The payment did not go through. Your plan changes once the invoice is paid"],
} as const;

/** Returns the result, or why there is none. */
async function purchase(token: string, offerId: string, key: string): Promise<PurchaseResult | string> {
  try {
    const response = await portalRequest(token, "purchases", {
      method: "POST",
      body: JSON.stringify({ offerId, key }),
    });
    if (response.status === 401) return "This link has expired. Ask for a new one.";
    const body: unknown = await response.json();
    return response.ok ? (body as PurchaseResult) : (body as { detail: string }).detail;
  } catch {
    return "There was no response. Try again: you will not be charged twice.";
  }
}

/** Shows the price, and buys on confirmation. Every try in one dialog has the same `purchaseKey`. */
export function PurchaseDialog(props: {
  token: string;
  choice: Choice;
  purchaseKey: string;
  onClose: () => void;
}): ReactNode {
  const { token, choice, onClose } = props;
  const [isBusy, setIsBusy] = useState(false);
  const [result, setResult] = useState<PurchaseResult | string>();

  async function onConfirm(): Promise<void> {
    setIsBusy(true);
    const next = await purchase(token, choice.id, props.purchaseKey);
    setIsBusy(false);
    setResult(next);
    if (typeof next !== "string" && next.outcome === "checkout" && next.url !== null)
      leaveForCheckout(token, next.url);
    else reloadPortal();
  }

  const done =
    typeof result === "object" && result.outcome !== "checkout" ? RESULTS[result.outcome] : undefined;
  const invoiceUrl = typeof result === "object" && result.outcome === "payment_required" ? result.url : null;
  return (
    // The focus starts on no button, so that a repeated Enter buys nothing.
    <Dialog
      isOpen
      isForReading
      onClose={onClose}
      sending={{ isHeld: isBusy, isStuck: false }}
      title={choice.title}
    >
      <p className="text-xl font-semibold">{choice.price}</p>
      <p className="text-sm">{choice.terms}</p>
      {done === undefined ? (
        <p className="text-sm text-muted">{choice.payment}</p>
      ) : (
        <Notice isNews tone={done[0]} title={done[1]} />
      )}
      <FormError error={typeof result === "string" ? result : null} />
      <DialogActions>
        <Button onClick={onClose} disabled={isBusy}>
          {done === undefined ? "Cancel" : "Done"}
        </Button>
        {invoiceUrl !== null && (
          <a href={invoiceUrl} target="_blank" rel="noreferrer" className={buttonClass("primary")}>
            Pay the invoice
          </a>
        )}
        {done === undefined && (
          // The second click of a double click on the offer can land here, before the price was read.
          <Button look="primary" isBusy={isBusy} onClick={({ detail }) => void (detail < 2 && onConfirm())}>
            {choice.confirm}
          </Button>
        )}
      </DialogActions>
    </Dialog>
  );
}
