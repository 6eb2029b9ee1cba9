"use client";

import { type ReactNode, useState } from "react";
import { SEATS_MAX } from "../../../lib/rules/pricing/seats.ts";
import { parseUnitsOrNaN } from "../../components/forms/parse-units.ts";
import { TextField } from "../../components/ui/field.tsx";
import type { Offers, PurchaseChoice } from "./choices.ts";
import { usePortal } from "./use-portal.ts";

/**
 * Returns the server's current offer of the same plan or pack as `first`, and the field for a plan's seats. The offer
 * is undefined until it is read. One without seats stays as it was chosen until the buyer `hasTried` to buy it.
 */
export function useCurrentOffer(
  token: string,
  first: PurchaseChoice,
  choicesIn: (offers: Offers) => PurchaseChoice[],
  { hasTried, onEdit }: { hasTried: boolean; onEdit: () => void },
): { current?: PurchaseChoice; field: (shown: PurchaseChoice | undefined, isFrozen: boolean) => ReactNode } {
  const [typed, setTyped] = useState(String(first.seats));
  const seats = parseUnitsOrNaN(typed);
  const isValid = seats >= 1 && seats <= SEATS_MAX;
  const path = first.hasSeats ? isValid && `offers?seats=${seats}` : hasTried && "offers";
  const read = usePortal<Offers>(token, path || null);
  const current =
    read.kind === "read" ? choicesIn(read.value).find(({ subject }) => subject === first.subject) : undefined;
  if (!first.hasSeats) return { current: hasTried ? current : first, field: () => null };
  const errors = {
    loading: isValid ? undefined : "Enter a whole number of seats, such as 5.",
    read: "This plan is not offered with these seats.",
    failed: "The price could not be read. Try again in a moment.",
    invalid: "This usage link has expired. Ask for a new one.",
  };
  const field = (shown: PurchaseChoice | undefined, isFrozen: boolean): ReactNode => (
    <TextField
      label="Seats"
      inputMode="numeric"
      autoComplete="off"
      disabled={isFrozen}
      value={typed}
      onChange={({ target }) => {
        setTyped(target.value);
        onEdit();
      }}
      error={shown ? shown.unavailable : errors[read.kind]}
    />
  );
  return { current, field };
}
