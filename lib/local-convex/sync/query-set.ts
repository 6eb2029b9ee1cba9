/** Tracks one connection's subscribed queries, the result that was last sent for each, and the changes still to send. */
import type { FunctionError } from "../errors.ts";
import { clientErrorText } from "./client-text.ts";
import type { LiveQuerySubscriber, LiveCaller, LiveQueries, LiveQuery, LiveResult } from "./live-queries.ts";
import { ProtocolError, type AddQuery, type QuerySetChange } from "./protocol.ts";
import { PUBLIC_LIMITS } from "./public-access.ts";

interface Subscription extends LiveQuerySubscriber {
  readonly add: AddQuery;
  live: LiveQuery;
  /** The result that was last sent to the client, or null if none has been sent. */
  sent: LiveResult | null;
}

export class QuerySet {
  private readonly subscriptions = new Map<number, Subscription>();
  private removed: number[] = [];
  private readonly live: LiveQueries;
  private readonly onInvalidated: () => void;
  private readonly isPublic: boolean;
  private readonly onFailure: (udfPath: string, error: FunctionError) => void;

  constructor(
    live: LiveQueries,
    onInvalidated: () => void,
    isPublic: boolean,
    onFailure: (udfPath: string, error: FunctionError) => void,
  ) {
    this.live = live;
    this.onInvalidated = onInvalidated;
    this.isPublic = isPublic;
    this.onFailure = onFailure;
  }

  /**
   * Adds and removes subscriptions.
   * @throws ProtocolError if a query is added twice
   */
  change(changes: readonly QuerySetChange[], caller: LiveCaller): void {
    for (const change of changes) {
      if (change.type === "Remove") this.remove(change.queryId);
      else this.add(change, caller);
    }
  }

  /** Resubscribes to every query as a different caller. */
  changeCaller(caller: LiveCaller): void {
    for (const subscription of this.subscriptions.values()) {
      const { add, live } = subscription;
      if (isSameCaller(live.caller, caller)) continue;
      const journal = live.result?.journal ?? add.journal;
      subscription.live = this.live.acquire(subscription, add.udfPath, add.args, caller, journal);
      this.live.release(subscription, live);
    }
  }

  /** Whether all results are up to date, so that the next transition needs to run no query. */
  get isCurrent(): boolean {
    return [...this.queries()].every((query) => query.isCurrent);
  }

  *queries(): Generator<LiveQuery> {
    for (const subscription of this.subscriptions.values()) yield subscription.live;
  }

  /**
   * Returns the changes that the client has not received, as JSON texts, and marks them as sent. All queries must be up
   * to date.
   */
  takeChanges(): string[] {
    const changes = this.removed.map((queryId) => JSON.stringify({ type: "QueryRemoved", queryId }));
    this.removed = [];
    for (const [queryId, subscription] of this.subscriptions) {
      const result = subscription.live.result!;
      if (subscription.sent === null || !isSame(subscription.sent, result)) {
        changes.push(changeText(queryId, result, this.isPublic));
        if (result.outcome.kind !== "value") this.onFailure(subscription.add.udfPath, result.outcome.error);
      }
      subscription.sent = result;
    }
    return changes;
  }

  clear(): void {
    for (const subscription of this.subscriptions.values())
      this.live.release(subscription, subscription.live);
    this.subscriptions.clear();
  }

  private add(add: AddQuery, caller: LiveCaller): void {
    if (this.subscriptions.has(add.queryId)) throw new ProtocolError(`Query ${add.queryId} already exists.`);
    if (this.isPublic) {
      const { subscriptions, subscriptionChars } = PUBLIC_LIMITS;
      if (this.subscriptions.size >= subscriptions)
        throw new ProtocolError(`A connection can have at most ${subscriptions} subscriptions.`);
      if (JSON.stringify(add).length > subscriptionChars)
        throw new ProtocolError(`A subscription can have at most ${subscriptionChars} characters.`);
    }
    const holder: LiveQuerySubscriber = { invalidated: this.onInvalidated };
    const live = this.live.acquire(holder, add.udfPath, add.args, caller, add.journal);
    this.subscriptions.set(add.queryId, Object.assign(holder, { add, live, sent: null }));
  }

  private remove(queryId: number): void {
    const subscription = this.subscriptions.get(queryId);
    if (subscription === undefined) return;
    this.subscriptions.delete(queryId);
    this.live.release(subscription, subscription.live);
    this.removed.push(queryId);
  }
}

/** Compares callers by identity, so that a refreshed token for the same user counts as the same caller. */
function isSameCaller(a: LiveCaller, b: LiveCaller): boolean {
  return a.admin === b.admin && JSON.stringify(a.identity) === JSON.stringify(b.identity);
}

function isSame(a: LiveResult, b: LiveResult): boolean {
  if (a === b) return true;
  return (
    a.journal === b.journal &&
    a.logLines.length === b.logLines.length &&
    a.logLines.every((line, i) => line === b.logLines[i]) &&
    outcomeText(a) === outcomeText(b)
  );
}

/** Returns a text for comparing outcomes. A value's JSON never starts with "failed", so it cannot match a failure. */
function outcomeText({ outcome }: LiveResult): string {
  if (outcome.kind === "value") return outcome.valueText;
  return `failed ${JSON.stringify([outcome.error.message, outcome.error.data])}`;
}

function changeText(queryId: number, result: LiveResult, isPublic: boolean): string {
  const { outcome, journal } = result;
  const logLines = isPublic ? [] : result.logLines;
  if (outcome.kind === "value") {
    return (
      `{"type":"QueryUpdated","queryId":${queryId},"value":${outcome.valueText},` +
      `"logLines":${JSON.stringify(logLines)},"journal":${JSON.stringify(journal)}}`
    );
  }
  const { error } = outcome;
  return JSON.stringify({
    type: "QueryFailed",
    queryId,
    errorMessage: clientErrorText(error.message, isPublic),
    ...(error.data === undefined ? {} : { errorData: error.data }),
    logLines,
    journal,
  });
}
