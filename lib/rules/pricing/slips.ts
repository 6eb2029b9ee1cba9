/** The warnings after which the editor and `holdfast push` ask before they change open cycles. */
const CONFIRMED = new Set(["price_changed", "included_changed", "rollover_changed", "per_seat_changed"]);

export function needsConfirmation({ code }: { readonly code: string }): boolean {
  return CONFIRMED.has(code);
}
