import type { OperationHistory } from "./judge/history.ts";
import type { CustomerRequest } from "./judge/operations.ts";
import { allowedOutcomes, type Outcome, type TermsOperation } from "./judge/refusals.ts";
import type { MirroredRowChange } from "./mirror.ts";
import { checkInvariant } from "./violation.ts";

/** A request in flight, with every history that the product can have seen when it decided. */
interface PendingChange {
  readonly accountId: string;
  readonly histories: TermsOperation[][];
}

/** Compares the outcome of each change to a customer with the one that the billing model predicts. */
export class RefusalChecks {
  private readonly pending = new Set<PendingChange>();
  private readonly history: OperationHistory;
  private readonly nowMs: () => number;

  constructor(history: OperationHistory, nowMs: () => number) {
    this.history = history;
    this.nowMs = nowMs;
  }

  /** Checks accepted changes, whose commits show their exact time and order. Call it after the history has the commit. */
  committed(changes: readonly MirroredRowChange[]): void {
    const logged = changes.filter(({ table, after }) => table === "audit" && after !== null);
    for (const { after } of logged) {
      if (after!["action"] !== "customer_saved" || after!["actor"] === "schedule") continue;
      const operations = this.operationsOf(after!["accountId"] as string);
      const { request, atMs } = operations.pop() as Extract<TermsOperation, { kind: "customer" }>;
      const allowed = allowedOutcomes(operations, request, atMs);
      checkInvariant(
        allowed.includes("accepted"),
        "a change that the rules refuse is refused",
        () => `${JSON.stringify(request)} at ${new Date(atMs).toISOString()} must be ${allowed.join(" or ")}`,
      );
    }
    if (logged.length > 0) this.historyChanged();
  }

  historyChanged(): void {
    for (const { accountId, histories } of this.pending) histories.push(this.operationsOf(accountId));
  }

  /**
   * Sends a change, and checks the error code that `send` returns if it is refused. A refusal leaves no commit, so it
   * must be right for one of the states between the request and its response.
   */
  async watch<Result>(
    accountId: string,
    request: CustomerRequest,
    send: () => Promise<Result>,
  ): Promise<Result> {
    const change = { accountId, histories: [this.operationsOf(accountId)] };
    const sentAtMs = this.nowMs();
    this.pending.add(change);
    const result = await send().finally(() => this.pending.delete(change));
    if (typeof result !== "string") return result;
    const allowed = change.histories.flatMap((operations) =>
      [sentAtMs, this.nowMs()].flatMap((atMs) => allowedOutcomes(operations, request, Math.floor(atMs))),
    );
    checkInvariant(
      allowed.includes(result as Outcome),
      "a change is refused only if the rules refuse it",
      () => `${JSON.stringify(request)} got ${result}, and must be ${[...new Set(allowed)].join(" or ")}`,
    );
    return result;
  }

  private operationsOf(accountId: string): TermsOperation[] {
    return this.history
      .operationsOf(accountId)
      .filter((each) => each.kind === "time" || each.kind === "plan" || each.kind === "customer");
  }
}
