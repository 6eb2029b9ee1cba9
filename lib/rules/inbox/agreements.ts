import type { AgreementSpan } from "../ledger/meter.ts";
import { msOfNs, nsOfMs } from "./event-time.ts";
import { comparePlanFacts, type PlanFact } from "./facts.ts";

/** An agreement as it is stored: the span that the ledger needs, and its plan where that was told. */
export interface KnownAgreement extends AgreementSpan {
  readonly planKey: string | null;
}

/** The id of what counts as the event that nobody sent. */
const learntId = (agreementId: string): string => `agreement:${agreementId}`;

/**
 * All that is known, in the order of facts. A stored agreement whose start no fact tells was learnt from the provider;
 * it counts as if events had told it.
 */
export function allFacts(facts: readonly PlanFact[], stored: readonly KnownAgreement[]): readonly PlanFact[] {
  const started = new Set<string | null>();
  const endNsOf = new Map<string | null, bigint>();
  for (const { kind, agreementId, atNs } of facts) {
    if (kind !== "agreement_cancelled") started.add(agreementId);
    else if (atNs < (endNsOf.get(agreementId) ?? atNs + 1n)) endNsOf.set(agreementId, atNs);
  }
  const told: PlanFact[] = [];
  for (const { agreementId, planKey, fromMs, untilMs } of stored) {
    if (started.has(agreementId)) continue;
    const eventId = learntId(agreementId);
    const endNs = endNsOf.get(agreementId);
    // A list may have had it after its end. That does not make it go on.
    const atNs = endNs !== undefined && endNs <= nsOfMs(fromMs) ? endNs - 1n : nsOfMs(fromMs);
    told.push({ eventId, kind: "agreement_created", atNs, planKey, agreementId });
    if (untilMs === null || endNs !== undefined) continue;
    told.push({ eventId, kind: "agreement_cancelled", atNs: nsOfMs(untilMs), planKey: null, agreementId });
  }
  return [...facts, ...told].toSorted(comparePlanFacts);
}

/**
 * The agreements whose stored row is missing or says something else than the facts. An agreement lasts from the first
 * fact that names it up to the first cancellation of it; when a newer fact names it again, it goes on. One that only a
 * cancellation named starts where the one before it ended, until something tells it.
 */
export function agreementChanges(
  sortedFacts: readonly PlanFact[],
  stored: readonly KnownAgreement[],
): readonly KnownAgreement[] {
  const spans = agreementsOf(sortedFacts);
  const told = new Set(sortedFacts.map(({ eventId }) => eventId));
  const rows = new Map(stored.map((row) => [row.agreementId, row]));
  return spans
    .map((span) => (told.has(learntId(span.agreementId)) ? closeGap(span, spans, stored) : span))
    .filter((span) => {
      const row = rows.get(span.agreementId);
      return row?.planKey !== span.planKey || row.fromMs !== span.fromMs || row.untilMs !== span.untilMs;
    });
}

/** `agreementChanges` when facts up to `horizonMs` may be missing: stored starts and ends up to then are final. */
export function agreementChangesAfter(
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
  return agreementChanges(allFacts(facts, open), open).flatMap((span) => {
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
 * A reading tells no start, so what it finds starts where the ones before it ended, or when it was sent while no end was
 * known. When an event tells that end later, the start follows.
 */
function closeGap(
  learnt: KnownAgreement,
  spans: readonly KnownAgreement[],
  stored: readonly KnownAgreement[],
): KnownAgreement {
  const row = stored.find(({ agreementId }) => agreementId === learnt.agreementId);
  if (row?.isStartRead === true) return learnt;
  const ends = spans.flatMap(({ fromMs, untilMs }) => (fromMs < learnt.fromMs ? (untilMs ?? Infinity) : []));
  return ends.length === 0 ? learnt : { ...learnt, fromMs: Math.min(learnt.fromMs, Math.max(...ends)) };
}

/** When the first agreement that an event told of began; null while none did. A source of the cycle anchor. */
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

/** A cancellation that names no agreement may be of one that was replaced, so it ends none: a drift check shows which. */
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
 * Where an agreement began of which only the end was told: where the last one before it ended. Null where none did, or
 * another was in force all the time.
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
