import { splitSlices } from "../../../lib/rules/gate/slices.ts";
import type { HoldTerms } from "../../../lib/rules/gate/types.ts";
import { agreementAt, type AgreementSpan } from "../../../lib/rules/ledger/meter.ts";
import type { JobRow } from "./gate-rows.ts";
import type { DatabaseMirror, Row } from "./mirror.ts";

/**
 * Returns the units of a Kinde customer's job that count as included, by docs/kinde-reference.md. `running` is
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

  const holds = (running["holdTerms"] as HoldTerms[]).filter(
    ({ fromUnits }, index) => index === 0 || fromUnits < ended.usedUnits,
  );
  const limit = rowsOf("limits").find(({ feature }) => feature === ended.feature);
  const isFreeNow =
    last === undefined || (limit?.["planKey"] === last["planKey"] && limit?.["isPriced"] === false);
  if (isFreeNow && holds.every(({ isPriced }) => !isPriced)) return 0;

  let keptUnits = 0;
  for (const [index, { fromUnits, isPriced }] of holds.entries()) {
    const { taken } = splitSlices(
      [...(ended.slices ?? [{ units: ended.heldUnits }])],
      holds[index + 1]?.fromUnits ?? ended.usedUnits,
    );
    for (const { units, grantId } of splitSlices(taken, fromUnits).rest)
      if (!isPriced && grantId === undefined) keptUnits += units;
  }
  return keptUnits;
}
