import { isBackendBusy } from "../backend/conflict-retry.ts";
import { BackendError } from "../backend/convex.ts";
import type { CachedPayer, PayerResolver } from "./payers.ts";

/**
 * Thrown when a model call that relied on a cached payer (the account to bill) fails before placing a hold. The call is
 * then retried from the start, with a fresh lookup of the payer.
 */
export class UnconfirmedPayer extends Error {
  override readonly name = "UnconfirmedPayer";
}

/**
 * Asks the gate to verify a cached payer (the account to bill) during admission. The cached payer is sent with every
 * admission attempt until the gate responds to one of them.
 */
export class PayerConfirmation {
  #isConfirmed = false;
  /**
   * True if an admission attempt got no response, and so may have placed a hold. The model call must then not start
   * over with a new job key, because only a retry with the same key can find that hold.
   */
  #mayHold = false;
  private readonly assumed: CachedPayer;
  private readonly payers: PayerResolver;
  private readonly onConfirmed: () => void;

  constructor(assumed: CachedPayer, payers: PayerResolver, onConfirmed: () => void) {
    this.assumed = assumed;
    this.payers = payers;
    this.onConfirmed = onConfirmed;
  }

  async attempt<Result>(send: (assumed?: CachedPayer) => Promise<Result>): Promise<Result> {
    if (this.#isConfirmed) return await send();
    try {
      const result = await send(this.assumed);
      this.#isConfirmed = true;
      this.onConfirmed();
      return result;
    } catch (error) {
      if (!(error instanceof BackendError)) throw error;
      if (error.fault === "unreachable" && !error.isUnsent) {
        this.#mayHold = true;
        this.payers.clear();
      }
      const startsAgain = error.fault === "refused" || (!isBackendBusy(error) && !this.#mayHold);
      throw startsAgain ? new UnconfirmedPayer() : error;
    }
  }
}
