import type { ReportState } from "../../../lib/rules/metering/report-state.ts";
import { type EntryRow, UNIT_FIELDS } from "./gate-rows.ts";
import { isPastRetention } from "./retention.ts";
import type { MirroredRowChange, DatabaseMirror, Row } from "./mirror.ts";
import { keyByFields, SumsByKey, UniqueConstraint } from "./sums.ts";
import { checkInvariant } from "./violation.ts";

const shardName = keyByFields("meterId", "shard");

/**
 * The history of the provider's meters, for the checks. Each method returns null if the provider has no such billing
 * agreement (subscription).
 */
export interface ProviderMeterHistory {
  /** Whether a read of the meter ever returned this total. */
  hasReturned(agreementId: string, feature: string, units: number): boolean | null;
  /** Whether the meter ever had this total. */
  hasHad(agreementId: string, feature: string, units: number): boolean | null;
}

/** The tables whose rows are never updated. */
const APPEND_ONLY = new Set(["entries", "draws", "receipts", "credits", "driftEvidence", "audit"]);

/** The invariants of entries, counters and the totals reported to the provider, checked at every commit. */
export class LedgerChecks {
  private readonly counted = new SumsByKey();
  /**
   * For each corrected entry, the sum of the entry and its corrections, by meter and by billable, included or prepaid
   * units.
   */
  private readonly families = new Map<string, SumsByKey>();
  private readonly refunded = new Set<string>();
  private readonly clicks = new SumsByKey();
  private readonly shards = new UniqueConstraint("shards", shardName);
  private readonly totals = new SumsByKey();
  private readonly unique = [
    new UniqueConstraint("entries", keyByFields("key")),
    new UniqueConstraint("meters", keyByFields("accountId", "agreementId", "feature", "cycle")),
    new UniqueConstraint("marks", keyByFields("meterId")),
    new UniqueConstraint("reports", keyByFields("meterId")),
    new UniqueConstraint("linkTotals", keyByFields("linkId", "shard")),
    this.shards,
  ];
  private readonly mirror: DatabaseMirror;
  private readonly outside: ProviderMeterHistory;
  private readonly nowMs: () => number;

  constructor(mirror: DatabaseMirror, outside: ProviderMeterHistory, nowMs: () => number) {
    this.mirror = mirror;
    this.outside = outside;
    this.nowMs = nowMs;
  }

  apply(changes: readonly MirroredRowChange[], isCommit: boolean): void {
    const shards = new Set<string>();
    const links = new Set<string>();
    // When an operator decides a review, the total that they state counts as confirmed, whatever the meter shows.
    const isDecided = changes.some(
      ({ table, after }) => table === "reviews" && after?.["status"] === "decided",
    );
    for (const change of changes) {
      const { table, before, after } = change;
      if (isCommit && before !== null && APPEND_ONLY.has(table)) {
        checkInvariant(
          after === null && isPastRetention(table, before, this.nowMs()),
          `a row of ${table} is never changed`,
          () => `${JSON.stringify(before)} -> ${JSON.stringify(after)}`,
        );
      }
      for (const unique of this.unique) unique.apply(change);
      if (table === "entries") this.entry(after as EntryRow, shards, links);
      else if (table === "shards") shards.add(shardName((after ?? before)!));
      else if (table === "linkTotals") this.linkTotal(change, links);
      else if (table === "reports" && isCommit && !isDecided) this.report(change);
      else if (table === "evidence" && after !== null) this.evidence(after);
    }
    for (const name of shards) this.counter(name);
    for (const { table, after } of changes) {
      if (table === "entries" && after!["correctsEntryId"] !== null) this.family(after as EntryRow);
    }
    for (const link of links) {
      checkInvariant(
        this.totals.of(link) === this.clicks.of(link),
        "a link's total is the sum of its clicks",
        () => `${link}: ${this.totals.of(link)}, its clicks total ${this.clicks.of(link)}`,
      );
    }
  }

  private entry(entry: EntryRow, shards: Set<string>, links: Set<string>): void {
    const name = shardName(entry);
    for (const part of UNIT_FIELDS) this.counted.add(`${name} ${part}`, entry[part] ?? 0);
    shards.add(name);
    if (entry.correctsEntryId !== null) this.correction(entry, entry.correctsEntryId);
    const isRefund = entry.origin.kind === "take_back";
    const { kind, linkId } = (
      isRefund ? (this.mirror.rows("entries").get(entry.correctsEntryId!) as EntryRow) : entry
    ).origin;
    if (kind !== "click" || linkId === undefined) return;
    this.clicks.add(linkId, entry.units);
    links.add(linkId);
  }

  private correction(row: EntryRow, entryId: string): void {
    const known = this.families.get(entryId);
    const sums = known ?? new SumsByKey();
    this.families.set(entryId, sums);
    const rows = known ? [row] : [this.mirror.rows("entries").get(entryId) as EntryRow, row];
    for (const each of rows)
      for (const part of UNIT_FIELDS) sums.add(`${each.meterId} ${part}`, each[part] ?? 0);
    if (row.origin.kind === "take_back") this.refunded.add(entryId);
  }

  private family({ correctsEntryId }: EntryRow): void {
    const entry = this.mirror.rows("entries").get(correctsEntryId!) as EntryRow;
    const sums = this.families.get(entry._id)!;
    const left = [...sums.names()].filter((name) => sums.of(name) !== 0);
    const describe = (): string =>
      `${JSON.stringify(entry)}: ${left.map((name) => `${name} ${sums.of(name)}`).join()}`;
    if (this.refunded.has(entry._id)) {
      // A refund can reverse billable units in place of included units, or the other way round, so only their sum must
      // be 0. The billing model in judge/ checks the split.
      const [billable, included] = [`${entry.meterId} units`, `${entry.meterId} includedUnits`];
      const isEven =
        left.every((name) => name === billable || name === included) &&
        sums.of(billable) + sums.of(included) === 0;
      return checkInvariant(isEven, "a refund leaves nothing of its entry in any meter", describe);
    }
    // Only part of a carry-over may remain, because refunding one of its jobs or events reverses the rest.
    if (entry.origin.kind === "carry_over")
      return checkInvariant(left.length <= 1, "carried usage is in one meter", describe);
    const meterId = left[0]?.split(" ")[0];
    const parts = UNIT_FIELDS.filter((part) => entry[part]);
    const isWhole =
      left.length === parts.length && parts.every((part) => sums.of(`${meterId} ${part}`) === entry[part]);
    checkInvariant(isWhole, "a moved entry is in one meter, with all its parts", describe);
  }

  private linkTotal({ before, after }: MirroredRowChange, links: Set<string>): void {
    for (const [row, sign] of [[before, -1] as const, [after, 1] as const]) {
      if (row === null) continue;
      this.totals.add(row["linkId"] as string, sign * (row["billedUnits"] as number));
      links.add(row["linkId"] as string);
    }
  }

  private counter(name: string): void {
    const row = this.mirror.rows("shards").get(this.shards.idOf(name) ?? "");
    for (const part of UNIT_FIELDS) {
      const [units, total] = [(row?.[part] ?? 0) as number, this.counted.of(`${name} ${part}`)];
      checkInvariant(
        units === total,
        "a counter is the sum of its entries",
        () => `${name} has ${units} ${part}, its entries total ${total}`,
      );
    }
  }

  private report({ before, after }: MirroredRowChange): void {
    const [was, is] = [before, after].map(
      (row) => (row?.["state"] as ReportState | undefined)?.confirmed ?? null,
    );
    if (is === null || is === undefined || is.totalUnits === was?.totalUnits) return;
    const { agreementId, feature } = this.meterOf(after!);
    const hasHad = this.outside.hasHad(agreementId, feature, is.totalUnits);
    checkInvariant(
      hasHad !== false,
      "a total marked as sent reached the meter",
      () => `${feature} of ${agreementId}: ${JSON.stringify(is)}`,
    );
  }

  private meterOf({ meterId }: Row): { readonly agreementId: string; readonly feature: string } {
    const meter = this.mirror.rows("meters").get(meterId as string)!;
    return { agreementId: String(meter["agreementId"]), feature: String(meter["feature"]) };
  }

  private evidence(evidence: Row): void {
    if (evidence["status"] !== "repaired_and_confirmed") return;
    const rule = "a repair is confirmed by a read-back";
    const units = evidence["readBackUnits"] as number;
    // Kinde rejects a total of 0.
    const isLowest = units === 1 && (evidence["ledgerUnits"] as number) <= 0;
    checkInvariant(units === evidence["ledgerUnits"] || isLowest, rule, () => JSON.stringify(evidence));
    const { agreementId, feature } = this.meterOf(evidence);
    checkInvariant(
      this.outside.hasReturned(agreementId, feature, units) !== false,
      rule,
      () => `no meter read confirms ${JSON.stringify(evidence)}`,
    );
  }
}
