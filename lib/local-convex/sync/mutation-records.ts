/**
 * Ensures that a sync client's mutation is applied only once, although a client resends its unacknowledged mutations
 * after a reconnect. The result is recorded under the session and request ids, in the mutation's own transaction, so a
 * duplicate gets the recorded result, even after a restart. Only successes are recorded, because a failed mutation
 * changes nothing.
 */
import type { TableInfo } from "../catalog.ts";
import { FunctionError } from "../errors.ts";
import type { Caller } from "../invocation.ts";
import type { CallResult, Runtime } from "../runtime.ts";
import { documentSource, indexSource, type Transaction } from "../transaction.ts";
import type { JsonObject } from "../values/json.ts";
import { encodeKeyPart, prefixRangeEnd } from "../values/order-key.ts";

/** How long records are kept. No client is expected to resend a mutation after this long. */
const RETENTION_MS = 14 * 24 * 3_600_000;
const PURGE_EVERY_MS = 3_600_000;
const PURGE_BATCH = 500;
/**
 * The maximum length of one part of a recorded result. A document is limited to 1 MiB but a result may be 16 MiB, so a
 * long result is split across several documents.
 */
const PART_CHARS = 200_000;
const PARTS_MAX = 1_000;
const RECORDS_TABLE = "_mutation_records";
const ALARM = "mutation records";

interface RecordText {
  valueText: string;
  logLines: readonly string[];
}

export class MutationRecords {
  private stopped = false;
  private readonly runtime: Runtime;

  constructor(runtime: Runtime) {
    this.runtime = runtime;
  }

  /**
   * Runs a mutation, or returns its recorded result if it has already run. A recorded result is returned with the
   * timestamp of the snapshot in which it was read, instead of the original commit's timestamp. That is safe, because
   * all of the mutation's writes are visible at that time too.
   */
  async run(
    request: { sessionId: string; requestId: number },
    path: string,
    args: JsonObject,
    caller: Caller,
  ): Promise<CallResult> {
    let recorded: RecordText | null = null;
    try {
      const result = await this.runtime.runMutation(path, args, caller, {
        before: async (tx) => {
          recorded = tx.limits.uncounted(() => this.read(tx, request));
          return recorded === null;
        },
        after: async (tx, valueText, logLines) =>
          tx.limits.uncounted(() => this.write(tx, request, { valueText, logLines })),
      });
      return { ...result, ...(recorded as RecordText | null) };
    } catch (error) {
      // Before failing, check for a recorded result. The mutation may have succeeded earlier, and the function may
      // since have changed to reject the same arguments.
      if (!(error instanceof FunctionError)) throw error;
      const found = await this.runtime.executor.query(async (tx) => this.read(tx, request));
      if (found.value === null) throw error;
      return { ...found.value, ts: found.ts };
    }
  }

  /** Starts purging old records periodically. */
  start(): void {
    void this.purge().catch((error: unknown) => {
      if (!this.stopped) this.runtime.report("mutation records", error);
    });
  }

  stop(): void {
    this.stopped = true;
    this.runtime.timers.clear(ALARM);
  }

  private async purge(): Promise<void> {
    const { executor, clock, timers } = this.runtime;
    const beforeMs = clock.nowMs() - RETENTION_MS;
    for (let removed = PURGE_BATCH; removed === PURGE_BATCH && !this.stopped;) {
      const batch = await executor.mutation(async (tx) => this.removeOld(tx, beforeMs));
      removed = batch.value;
    }
    if (!this.stopped) timers.set(ALARM, clock.nowMs() + PURGE_EVERY_MS, () => this.start());
  }

  private removeOld(tx: Transaction, beforeMs: number): number {
    const { table } = this;
    let removed = 0;
    // Records are ordered oldest first.
    for (const [internalId, document] of tx.page(documentSource(table), "", null, "asc", PURGE_BATCH).rows) {
      if ((document.value["_creationTime"] as number) >= beforeMs) break;
      tx.update(table, internalId, document, null);
      removed++;
    }
    return removed;
  }

  private get table(): TableInfo {
    return this.runtime.catalog.find(RECORDS_TABLE)!;
  }

  private read(tx: Transaction, request: { sessionId: string; requestId: number }): RecordText | null {
    const { table } = this;
    const source = indexSource(table, table.indexes[0]!);
    const lo = encodeKeyPart(request.sessionId) + encodeKeyPart(request.requestId);
    const hi = prefixRangeEnd(lo);
    // Record the read, so that if two connections resend a mutation at the same time, only one commits it.
    tx.reads.add(source.space, lo, hi);
    const { rows } = tx.page(source, lo, hi, "asc", PARTS_MAX);
    if (rows.length === 0) return null;
    const parts = rows.map(([, { value }]) => value["text"] as string);
    return JSON.parse(parts.join("")) as RecordText;
  }

  private write(
    tx: Transaction,
    { sessionId, requestId }: { sessionId: string; requestId: number },
    record: RecordText,
  ): void {
    const logLines = record.logLines.map((line) => this.runtime.redact(line));
    const text = JSON.stringify({ valueText: record.valueText, logLines });
    for (let from = 0, part = 0; from < text.length; part++) {
      let to = from + PART_CHARS;
      if (isHighSurrogate(text.charCodeAt(to - 1))) to--;
      tx.insert(this.table, { sessionId, requestId, part, text: text.slice(from, to) });
      from = to;
    }
  }
}

/**
 * Whether a UTF-16 unit starts a surrogate pair. A result must not be split inside a pair, because documents accept
 * only well-formed text.
 */
function isHighSurrogate(code: number): boolean {
  return code >= 0xd800 && code < 0xdc00;
}
