import { isPastRetention } from "./retention.ts";
import type { MirroredRowChange, Row } from "./mirror.ts";
import { keyByFields, SumsByKey, UniqueConstraint } from "./sums.ts";
import { checkInvariant } from "./violation.ts";

const periodName = keyByFields("accountId", "period");

function namedUnlessNull(field: string): (row: Row) => string | null {
  return (row) => row[field] as string | null;
}

/**
 * The invariants of inbox events and of the plan changes, payments and credits derived from them, checked at every
 * commit.
 */
export class InboxChecks {
  private readonly credits = new SumsByKey();
  private readonly unique = [
    new UniqueConstraint("inboxEvents", keyByFields("eventKey")),
    new UniqueConstraint("planChanges", keyByFields("accountId", "eventId")),
    new UniqueConstraint("payments", keyByFields("accountId", "eventId")),
    new UniqueConstraint("credits", keyByFields("accountId", "entryKey")),
    new UniqueConstraint("reminders", keyByFields("accountId", "key")),
    new UniqueConstraint("agreements", keyByFields("agreementId")),
    new UniqueConstraint("accounts", namedUnlessNull("kindeUserId")),
    new UniqueConstraint("accounts", namedUnlessNull("customerId")),
    new UniqueConstraint("driftSightings", keyByFields("accountId")),
    new UniqueConstraint("reviews", (row) =>
      row["status"] === "open" ? `${String(row["kind"])}|${String(row["subject"])}` : null,
    ),
  ];
  private readonly nowMs: () => number;

  constructor(nowMs: () => number) {
    this.nowMs = nowMs;
  }

  apply(changes: readonly MirroredRowChange[], isCommit: boolean): void {
    const periods = new Set<string>();
    for (const change of changes) {
      for (const unique of this.unique) unique.apply(change);
      const { table, before, after } = change;
      if (table === "inboxEvents") checkEvent(before, after, this.nowMs());
      else if (table === "reminders" && isCommit) checkReminder(before, after);
      else if (table === "credits" && after !== null) {
        this.credits.add(periodName(after), after["units"] as number);
        periods.add(periodName(after));
      }
    }
    for (const name of periods) {
      checkInvariant(
        this.credits.of(name) >= 0,
        "credits are never negative",
        () => `${name}: ${this.credits.of(name)}`,
      );
    }
  }
}

const IDENTITY = ["eventKey", "eventId", "type", "payloadHash", "webhookId", "receivedAtMs"];

function checkEvent(before: Row | null, after: Row | null, nowMs: number): void {
  if (after === null) {
    checkInvariant(
      isPastRetention("inboxEvents", before!, nowMs),
      "a stored event is kept for its retention period",
      () => JSON.stringify(before),
    );
    return;
  }
  if (before === null) return;
  const isSame = IDENTITY.every((field) => before[field] === after[field]);
  checkInvariant(isSame, "a stored event's content never changes", () => JSON.stringify([before, after]));
  const first = before["appliedAtMs"];
  checkInvariant(first === null || first === after["appliedAtMs"], "an event is applied once", () =>
    JSON.stringify([before, after]),
  );
}

function checkReminder(before: Row | null, after: Row | null): void {
  checkInvariant(after !== null, "a reminder is never deleted", () => JSON.stringify(before));
  if (before === null || before["status"] === "waiting") return;
  checkInvariant(before["status"] === after!["status"], "a reminder ends once", () =>
    JSON.stringify([before, after]),
  );
}
