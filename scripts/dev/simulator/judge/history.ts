import { type EntryRow, sortByPaymentOrder, type JobRow, wholeHoldOf } from "../gate-rows.ts";
import type { MirroredRowChange, DatabaseMirror, Row } from "../mirror.ts";
import type {
  CustomerRequest,
  EventRequest,
  GrantRequest,
  Hold,
  Operation,
  PlanRequest,
  RecordedIds,
  RecordedSplit,
  Settlement,
} from "./operations.ts";

export interface JobReports {
  readonly stepUnits: number[];
  settledUnits: number;
}

interface Fact {
  /** Null for a plan edit, which can affect any customer. */
  readonly accountId: unknown;
  readonly operation: Operation;
  /** The change that shows that the operation happened. */
  readonly proof: MirroredRowChange;
}

/**
 * Builds the list of operations that the billing model replays. The list follows the database commits, because
 * responses get lost and requests overlap. Only the commits show whether an operation happened, when, and in which
 * order. An operation's arguments come from its request. The simulator stores each request here, under the request's
 * name or key.
 */
export class OperationHistory {
  readonly plans: Map<string, PlanRequest> = new Map();
  readonly customers: Map<string, CustomerRequest> = new Map();
  readonly grants: Map<string, GrantRequest> = new Map();
  readonly events: Map<string, EventRequest> = new Map();
  /** By job id: the units of each step, and of the settlement once it is sent. */
  readonly jobs: Map<string, JobReports> = new Map();
  private facts: Fact[] = [];

  operationsOf(accountId: string): Operation[] {
    return this.facts
      .filter((fact) => fact.accountId === null || fact.accountId === accountId)
      .map(({ operation }) => operation);
  }

  eventOf({ key, origin }: EntryRow): EventRequest | undefined {
    return origin.kind === "event" ? this.events.get(key.split(":").at(-1)!) : undefined;
  }

  /** Drops the operations whose commits were lost in a crash. */
  reopened(mirror: DatabaseMirror): void {
    this.facts = this.facts.filter(({ operation: { kind }, proof: { table, id, after } }) => {
      // A later snapshot of the same meter can have replaced the proof of a report.
      if (kind === "report")
        return [...mirror.rows(table).values()].some(
          (row) => row["meterId"] === after!["meterId"] && createdAtMsOf(row) >= createdAtMsOf(after!),
        );
      const row = mirror.rows(table).get(id);
      if (row === undefined) return false;
      if (kind === "hold") return wholeHoldOf(row as JobRow) >= wholeHoldOf(after as JobRow);
      if (kind === "settle") return row["status"] !== "running";
      return kind !== "revoke" || row["revokedAtMs"] !== null;
    });
  }

  committed(mirror: DatabaseMirror, changes: readonly MirroredRowChange[]): void {
    const entries = sortByPaymentOrder(
      changes.filter(({ table }) => table === "entries").map(({ after }) => after as EntryRow),
    );
    const facts = withRunsInLeaseOrder(changes).flatMap((proof) =>
      this.read(mirror, proof, entries).map((operation) => ({
        accountId: ownerOf(mirror, proof.after!, operation)["accountId"],
        operation,
        proof,
      })),
    );
    // Order a commit's operations by their ledger entries, which show the order of payment. A job without an entry is
    // placed right after the previous job of its feature, because entries are written meter by meter.
    const lastPlaces = new Map<unknown, number>();
    const placeOf = ({ entryId }: RecordedIds): number => entries.findIndex(({ _id }) => _id === entryId);
    const placed = facts.map((fact, index) => {
      const { operation } = fact;
      // A batch runs its extensions first and its admissions last. An admission that does not fit ends the expired
      // jobs, so those are paid after the admissions that were written before them.
      if (operation.kind === "hold" && fact.proof.before === null) {
        const later = facts
          .slice(index + 1)
          .flatMap(({ operation: each }) =>
            each.kind === "settle" && each.feature === operation.feature && each.recorded
              ? placeOf(each.recorded)
              : [],
          );
        return { fact, place: Math.min(entries.length, ...later) - 0.5 };
      }
      if (!("recorded" in operation)) return { fact, place: -1 };
      const { recorded } = operation;
      const feature = fact.proof.after!["feature"];
      const last = lastPlaces.get(feature) ?? -1;
      const place = recorded === null ? last : placeOf(recorded);
      if (operation.kind === "settle") lastPlaces.set(feature, place);
      return { fact, place };
    });
    for (const { fact } of placed.toSorted((one, other) => one.place - other.place))
      this.facts.splice(this.indexFor(fact), 0, fact);
  }

  /** A scheduled move ends a customer's own values at its time, although usage can be recorded before it is stored. */
  private indexFor({ accountId, operation }: Fact): number {
    if (operation.kind !== "kept") return this.facts.length;
    const scheduling = this.facts.findLastIndex(
      (fact) => fact.accountId === accountId && fact.operation.kind === "customer",
    );
    const firstLater = this.facts.findIndex(
      ({ operation: each }, index) => index > scheduling && "atMs" in each && each.atMs >= operation.atMs,
    );
    return firstLater === -1 ? this.facts.length : firstLater;
  }

  private read(
    mirror: DatabaseMirror,
    { table, before, after }: MirroredRowChange,
    entries: readonly EntryRow[],
  ): Operation[] {
    if (after === null) return [];
    if (table === "audit") return this.readAudit(mirror, after, entries);
    if (table === "jobs")
      return readJob(mirror, before as JobRow | null, after as JobRow, entries, this.jobs.get(after._id));
    if (table === "entries") return this.readEvent(after as EntryRow, entries);
    if (table === "reportSnapshots" && !after["isAcceptance"])
      return [{ kind: "report", meterId: after["meterId"] as string }];
    if (table === "quantityItems") {
      const members = [...mirror.rows(table).values()].filter(
        (row) => row["quantityId"] === after["quantityId"],
      );
      return [{ kind: "invitation", atMs: after["createdAtMs"] as number, memberCount: members.length }];
    }
    if (table !== "grants") return [];
    const key = after["key"] as string;
    if (before === null) return [{ kind: "grant", request: this.grants.get(key)! }];
    return before["revokedAtMs"] === after["revokedAtMs"] ? [] : [{ kind: "revoke", key }];
  }

  private readEvent(entry: EntryRow, entries: readonly EntryRow[]): Operation[] {
    const request = this.eventOf(entry);
    if (request === undefined) return [];
    // A batch includes an undated event, whose entry shows when the batch arrived. An enforced event that succeeds only
    // on a retry is committed without the undated event, so use its entry's creation time instead.
    const isUndated = (each: EntryRow): boolean =>
      each.origin.kind === "event" && this.eventOf(each)!.atMs === undefined;
    const atMs = entries.find(isUndated)?.atMs ?? (entry["_creationTime"] as number);
    return [{ kind: "event", atMs, request, recorded: { entryId: entry._id, meterId: entry.meterId } }];
  }

  private readAudit(mirror: DatabaseMirror, row: Row, entries: readonly EntryRow[]): Operation[] {
    const atMs = row["atMs"] as number;
    const details = row["details"] as {
      name: string;
      entryId: string;
      reviewId: string;
      decision: string;
      effective?: "next_cycle";
      limits?: string;
      included?: string;
    };
    switch (row["action"]) {
      case "plan_saved": {
        const sent = this.plans.get(details.name)!;
        const request = sent.isDefaultTime ? { ...sent, effective: details.effective } : sent;
        const saved = [...mirror.rows("plans").values()].find(({ key }) => key === request.key);
        return [{ kind: "plan", atMs, request, priceRevision: Number(saved?.["priceRevision"] ?? 0) }];
      }
      case "customer_saved": {
        const [limits = [], included = []] = [details.limits, details.included].map((json = "{}") =>
          Object.keys(JSON.parse(json) as object),
        );
        const kept = { kind: "kept", atMs, features: { limits, included } } as const;
        if (row["actor"] === "schedule") return [kept];
        const name = mirror.rows("accounts").get(row["accountId"] as string)!["name"] as string;
        const request = this.customers.get(name)!;
        const mayMove = request.plan !== undefined || request.nextPlan || request.correct;
        return [{ kind: "customer", atMs, request, ...(mayMove && { kept: kept.features }) }];
      }
      case "next_plan_applied":
        return [{ kind: "time", atMs }];
      case "usage_refunded":
        return [{ kind: "refund", atMs, entryId: details.entryId }];
      case "review_decided": {
        const review = mirror.rows("reviews").get(details.reviewId)!;
        // Only reviews of late usage affect the bill. Accepting another kind, such as the review of a paused meter,
        // bills nothing.
        if (review["kind"] !== "late_usage") return [];
        const meterId = review["subject"] as string;
        if (details.decision === "accept") return [{ kind: "accept", atMs, meterId }];
        const carriedToMeterId = entries.find((entry) => entry.meterId !== meterId)?.meterId ?? null;
        return [{ kind: "decide", atMs, meterId, carriedToMeterId }];
      }
      default:
        return [];
    }
  }
}

/** Returns the row that names the account of an operation. */
function ownerOf(mirror: DatabaseMirror, row: Row, { kind }: Operation): Row {
  if (kind === "report") return mirror.rows("meters").get(row["meterId"] as string)!;
  return kind === "invitation" ? mirror.rows("quantities").get(row["quantityId"] as string)! : row;
}

const createdAtMsOf = (row: Row): number => row["_creationTime"] as number;

/**
 * Orders a commit's expired jobs by the end of their leases, if one is a run's parent. A commit lists rows by their first
 * write, and a parent is written when its first child ends, which can be before it ends itself.
 */
function withRunsInLeaseOrder(changes: readonly MirroredRowChange[]): readonly MirroredRowChange[] {
  const expiries = changes.filter(
    ({ table, before, after }) =>
      table === "jobs" && before?.["status"] === "running" && after?.["status"] === "expired",
  );
  if (!expiries.some(({ after }) => after!["children"])) return changes;
  const leaseOf = ({ before }: MirroredRowChange): number => before!["leaseExpiresAtMs"] as number;
  const sorted = expiries.toSorted(
    (one, other) =>
      leaseOf(one) - leaseOf(other) || createdAtMsOf(one.before!) - createdAtMsOf(other.before!),
  );
  return changes.map((change) => sorted[expiries.indexOf(change)] ?? change);
}

function readJob(
  mirror: DatabaseMirror,
  before: JobRow | null,
  job: JobRow,
  entries: readonly EntryRow[],
  reports: JobReports | undefined,
): Operation[] {
  const { _id: jobId, feature, parentJobId } = job;
  // A child runs under the terms of its parent's start.
  const { startedAtMs } = (mirror.rows("jobs").get(parentJobId ?? "") as JobRow | undefined) ?? job;
  // An extension adds its units at the end of the job's `slices` (the parts of its hold), so skip the units that the job
  // already held.
  const partsAfter = (heldUnits: number): Hold["parts"] => {
    let skippedUnits = heldUnits;
    return (job.slices ?? [{ units: job.heldUnits }]).map(({ units, grantId }) => {
      const addedUnits = Math.max(0, units - skippedUnits);
      skippedUnits -= units - addedUnits;
      const grant = mirror.rows("grants").get(grantId ?? "");
      return { units: addedUnits, grantKey: (grant?.["key"] ?? null) as string | null };
    });
  };
  const operations: Operation[] = [];
  if (before === null || wholeHoldOf(job) !== wholeHoldOf(before))
    operations.push({
      kind: "hold",
      atMs: startedAtMs,
      jobId,
      parentJobId,
      feature,
      member: job.metadata?.["member"],
      parts: partsAfter(before?.heldUnits ?? 0),
    });
  if (job.status === "running" || (before !== null && before.status !== "running")) return operations;
  const chargedUnits = (reports?.stepUnits ?? [])
    .slice(0, job["step"] as number)
    .reduce((sum, units) => sum + units, 0);
  const isSettled = job.status !== "expired" && job.status !== "capped" && !job["replacedByAttempt"];
  const entry = entries.find(({ key }) => key === jobId);
  return [
    ...operations,
    {
      kind: "settle",
      jobId,
      ...(job.children && { partsLeft: partsAfter(0) }),
      feature,
      member: job.metadata?.["member"],
      startedAtMs,
      atMs: job["endedAtMs"] as number,
      reportedUnits: Math.max(chargedUnits, isSettled ? reports!.settledUnits : 0),
      recorded: entry === undefined ? null : { entryId: entry._id, meterId: entry.meterId },
      entry: entry && readEntry(mirror, entry),
    },
  ];
}

function readEntry(mirror: DatabaseMirror, entry: EntryRow): Settlement["entry"] {
  const { units, includedUnits = 0, prepaidUnits = 0, keptFreeUnits = 0, keptIncludedUnits = 0 } = entry;
  const lines = mirror.rows("meters").get(entry.meterId)!["lines"] as {
    planKey: string | null;
    priceRevision: number;
  }[];
  const { planKey, priceRevision } = lines[entry["line"] as number]!;
  const day = entry["day"] as RecordedSplit["day"];
  return {
    planKey,
    priceRevision,
    split: { units, includedUnits, prepaidUnits, keptFreeUnits, keptIncludedUnits, day },
  };
}
