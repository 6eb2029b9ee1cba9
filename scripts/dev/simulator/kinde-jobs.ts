import { agreementAt, type AgreementSpan } from "../../../lib/rules/ledger/meter.ts";
import type { JobRow } from "./gate-rows.ts";
import type { DatabaseMirror, Row } from "./mirror.ts";

/**
 * Returns the units of a Kinde customer's job that count as included, by "Plan changes" in docs/kinde.md. `running` is
 * the job before it `ended`.
 */
export function keptFreeUnitsOf(mirror: DatabaseMirror, running: JobRow, ended: JobRow): number {
  const rowsOf = (table: string): Row[] =>
    [...mirror.rows(table).values()].filter(({ accountId }) => accountId === ended.accountId);
  const agreements = rowsOf("agreements") as (Row & AgreementSpan)[];
  const { startedAtMs } = (mirror.rows("jobs").get(ended.parentJobId ?? "") as JobRow | undefined) ?? ended;
  const [first, last] = [startedAtMs, ended["endedAtMs"] as number].map((atMs) =>
    agreements.find(({ agreementId }) => agreementId === agreementAt(agreements, atMs)),
  );
  if (first === undefined || first === last) return 0;

  const later = running["laterHolds"] as
    | { firstUnits: number; freeUnits: number; pricedBy?: string }
    | undefined;
  const limit = rowsOf("limits").find(({ feature }) => feature === ended.feature);
  const isFreeNow =
    last === undefined || (limit?.["planKey"] === last["planKey"] && limit?.["isPriced"] === false);
  let leftUnits = Math.min(ended.usedUnits, later?.firstUnits ?? Infinity);
  const laterUnits = ended.usedUnits - leftUnits;
  if (running["isUnpriced"] && !(laterUnits > 0 && later?.pricedBy) && isFreeNow) return 0;

  let keptUnits = Math.min(laterUnits, later?.freeUnits ?? 0);
  for (const { units, grantId } of running["isUnpriced"]
    ? (ended.slices ?? [{ units: ended.heldUnits }])
    : []) {
    if (grantId === undefined) keptUnits += Math.min(units, leftUnits);
    leftUnits -= Math.min(units, leftUnits);
  }
  return keptUnits;
}
