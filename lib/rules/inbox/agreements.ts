import type { AgreementSpan } from "../ledger/meter.ts";
import { msOfNs, nsOfMs } from "./event-time.ts";
import { comparePlanFacts, type PlanFact } from "./facts.ts";

/** A stored billing agreement (subscription): the time span that the ledger needs, and its plan if that is known. */
export interface KnownAgreement extends AgreementSpan {
  readonly planKey: string | null;
}

/** The event id of the synthetic events that stand in for a billing agreement that was read from the provider. */
const syntheticEventId = (agreementId: string): string => `agreement:${agreementId}`;

/**
 * Returns the stored facts (what billing events said) plus synthetic ones, sorted. If no fact starts a stored billing
 * agreement (subscription), the agreement was read from the provider's list. It then gets synthetic facts in place of
 * the events that never arrived.
 */
export function withAgreementFacts(
  facts: readonly PlanFact[],
  stored: readonly KnownAgreement[],
): readonly PlanFact[] {
  const started = new Set<string | null>();
  const endNsOf = new Map<string | null, bigint>();
  for (const { kind, agreementId, atNs } of facts) {
    if (kind !== "agreement_cancelled") started.add(agreementId);
    else if (atNs < (endNsOf.get(agreementId) ?? atNs + 1n)) endNsOf.set(agreementId, atNs);
  }
  const synthetic: PlanFact[] = [];
  for (const { agreementId, planKey, fromMs, untilMs } of stored) {
    if (started.has(agreementId)) continue;
    const eventId = syntheticEventId(agreementId);
    const endNs = endNsOf.get(agreementId);
    // An agreement without any duration gets no facts, because its start would be sorted after its end and resume it.
    if (endNs === undefined && untilMs !== null && untilMs <= fromMs) continue;
    // A stale list from the provider can include a billing agreement that was already cancelled. Date the synthetic
    // start before the cancellation, so that the start does not resume the agreement.
    const atNs = endNs !== undefined && endNs <= nsOfMs(fromMs) ? endNs - 1n : nsOfMs(fromMs);
    synthetic.push({ eventId, kind: "agreement_created", atNs, planKey, agreementId });
    if (untilMs === null || endNs !== undefined) continue;
    synthetic.push({
      eventId,
      kind: "agreement_cancelled",
      atNs: nsOfMs(untilMs),
      planKey: null,
      agreementId,
    });
  }
  return [...facts, ...synthetic].toSorted(comparePlanFacts);
}

/**
 * Returns the billing agreements (subscriptions) whose stored row is missing or differs from the facts (what billing
 * events said). An agreement lasts from the first fact that names it to its first cancellation, and resumes if a newer
 * fact names it again. If only the cancellation is known, the agreement is assumed to start when the previous agreement
 * ended, until a fact gives the real start.
 */
export function agreementChanges(
  sortedFacts: readonly PlanFact[],
  stored: readonly KnownAgreement[],
): readonly KnownAgreement[] {
  const spans = agreementsOf(sortedFacts);
  const synthetic = new Set(sortedFacts.map(({ eventId }) => eventId));
  const rows = new Map(stored.map((row) => [row.agreementId, row]));
  return spans
    .map((span) => (synthetic.has(syntheticEventId(span.agreementId)) ? closeGap(span, spans, stored) : span))
    .filter((span) => {
      const row = rows.get(span.agreementId);
      return row?.planKey !== span.planKey || row.fromMs !== span.fromMs || row.untilMs !== span.untilMs;
    });
}

/**
 * Like `agreementChanges`, for a history whose facts (stored billing events) up to `horizonMs` may be missing. Stored
 * starts and ends up to that time are final.
 */
export function recentAgreementChanges(
  horizonMs: number,
  facts: readonly PlanFact[],
  stored: readonly KnownAgreement[],
): readonly KnownAgreement[] {
  const ended = new Set(
    stored.filter(({ untilMs }) => untilMs !== null && untilMs <= horizonMs).map((row) => row.agreementId),
  );
  const open = stored.filter(({ agreementId }) => !ended.has(agreementId));
  const begun = new Map(
    open.filter(({ fromMs }) => fromMs <= horizonMs).map((row) => [row.agreementId, row]),
  );
  return agreementChanges(withAgreementFacts(facts, open), open).flatMap((span) => {
    if (ended.has(span.agreementId)) return [];
    const row = begun.get(span.agreementId);
    if (row === undefined) return span;
    const planKey = span.planKey ?? row.planKey;
    return planKey === row.planKey && span.untilMs === row.untilMs
      ? []
      : { ...span, planKey, fromMs: row.fromMs };
  });
}

/**
 * Moves the start of a billing agreement from the provider's list back to the end of the previous agreement. The list
 * has no start times, so if the previous agreement's end was unknown, the time of the read was used as the start. A
 * later event can supply that end.
 */
function closeGap(
  listed: KnownAgreement,
  spans: readonly KnownAgreement[],
  stored: readonly KnownAgreement[],
): KnownAgreement {
  const row = stored.find(({ agreementId }) => agreementId === listed.agreementId);
  if (row?.isStartRead === true) return listed;
  const ends = spans.flatMap(({ fromMs, untilMs }) => (fromMs < listed.fromMs ? (untilMs ?? Infinity) : []));
  return ends.length === 0 ? listed : { ...listed, fromMs: Math.min(listed.fromMs, Math.max(...ends)) };
}

/**
 * Returns the time of the earliest stored `agreement_created` event, or null. It is one source of the time from which
 * the account's cycles are counted.
 */
export function firstAgreementMs(facts: readonly PlanFact[]): number | null {
  let firstNs: bigint | null = null;
  for (const { kind, atNs } of facts) {
    if (kind === "agreement_created" && (firstNs === null || atNs < firstNs)) firstNs = atNs;
  }
  return firstNs === null ? null : msOfNs(firstNs);
}

interface Span {
  fromMs: number | null;
  untilMs: number | null;
  planKey: string | null;
}

/**
 * Derives billing agreements from sorted facts (what billing events said). A cancellation without an agreement id ends
 * no agreement, because it may refer to an agreement that was already replaced. The drift check later finds out which
 * agreement ended.
 */
function agreementsOf(sorted: readonly PlanFact[]): readonly KnownAgreement[] {
  const spans = new Map<string, Span>();
  for (const { kind, agreementId, atNs, planKey } of sorted) {
    if (agreementId === null) continue;
    const atMs = msOfNs(atNs);
    const span = spans.get(agreementId) ?? { fromMs: null, untilMs: null, planKey: null };
    spans.set(agreementId, span);
    if (kind === "agreement_cancelled") {
      span.untilMs ??= atMs;
    } else {
      span.fromMs ??= atMs;
      span.untilMs = null;
      span.planKey = planKey ?? span.planKey;
    }
  }
  return [...spans].flatMap(([agreementId, span]) => {
    const fromMs = span.fromMs ?? startBetween(span.untilMs!, [...spans.values()]);
    return fromMs === null ? [] : { agreementId, planKey: span.planKey, fromMs, untilMs: span.untilMs };
  });
}

/**
 * Infers the start of a billing agreement of which only the end is known: the end of the previous agreement. Returns
 * null if there is none, or another agreement was active for the whole time.
 */
function startBetween(endMs: number, spans: readonly Span[]): number | null {
  const ends = spans.flatMap(({ untilMs }) => (untilMs !== null && untilMs < endMs ? untilMs : []));
  if (ends.length === 0) return null;
  const startMs = Math.max(...ends);
  const isCovered = spans.some(({ fromMs, untilMs }) => {
    return fromMs !== null && fromMs < startMs && (untilMs === null || untilMs > endMs);
  });
  return isCovered ? null : startMs;
}
