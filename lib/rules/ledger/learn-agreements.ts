import type { AgreementSpan } from "./meter.ts";

/** An agreement as the provider lists it. It tells no start. */
export interface ListedAgreement {
  readonly agreementId: string;
  readonly planKey: string | null;
  /** Not in force from this instant on; null while no end is known. */
  readonly untilMs: number | null;
}

/** What events have told of agreements, which outranks a listing: a listing may lag behind them. */
export interface Told {
  /** Agreements whose start an event told. Events tell their ends too, and a drift check finds what they missed. */
  readonly startedIds: ReadonlySet<string>;
  /** When agreements ended by an event, also where a listing tells the start. No listing takes it back or puts it off. */
  readonly endsMs: ReadonlyMap<string, number>;
  /** While an event of this instant is fresh, an agreement that would start later is not taken from a listing. */
  readonly freshAtMs: number | null;
  /** Whether a listing may be from before the customer had any agreement. It does not prove then that none is in force. */
  readonly mayBeOld: boolean;
}

const NOTHING_TOLD: Told = {
  startedIds: new Set(),
  endsMs: new Map(),
  freshAtMs: null,
  mayBeOld: false,
};

const earlier = (oneMs: number | null, otherMs: number | null): number | null =>
  oneMs === null || otherMs === null ? (oneMs ?? otherMs) : Math.min(oneMs, otherMs);

export interface LearntSpans {
  /** Agreements that are new, or that end at another instant than was known. */
  readonly spans: readonly (AgreementSpan & { readonly planKey: string | null })[];
  /** From here on entries may lie in another meter than the one they belong to; null when nothing has changed. */
  readonly changedFromMs: number | null;
  /** It is proven that no agreement is in force: what is used up to now belongs to none. */
  readonly isNoneInForce: boolean;
}

/**
 * What a read of all agreements, sent at `sentAtMs`, adds to those that are known.
 *
 * An agreement starts where the one before it ended. Where the provider does not list that one any more, and did not
 * tell its end before, it starts when the read was sent, which also ends the ones that are no longer listed. The first
 * agreement of an account starts with the account: what was counted before it was known is billed under it. Each starts
 * after `noneAtMs`, when a read last found none in force: nobody pays for what they used without a plan.
 */
export function learnSpans(
  known: readonly AgreementSpan[],
  listed: readonly ListedAgreement[],
  sentAtMs: number,
  told: Told = NOTHING_TOLD,
  noneAtMs: number | null = null,
): LearntSpans {
  const knownById = new Map(known.map((span) => [span.agreementId, span]));
  const listedIds = new Set(listed.map(({ agreementId }) => agreementId));
  const spans: (AgreementSpan & { planKey: string | null })[] = [];
  let changedFromMs: number | null = null;
  const note = (span: AgreementSpan, planKey: string | null, instantMs: number): void => {
    if (told.startedIds.has(span.agreementId)) return;
    spans.push({ ...span, planKey });
    changedFromMs = Math.min(changedFromMs ?? instantMs, instantMs);
  };

  const ends: number[] = [];
  for (const span of known) {
    const isListed = listedIds.has(span.agreementId);
    const listing = listed.find(({ agreementId }) => agreementId === span.agreementId);
    const listedMs = isListed ? listing!.untilMs : (span.untilMs ?? sentAtMs);
    const isEndTold = span.untilMs !== null && told.endsMs.has(span.agreementId);
    const untilMs = isEndTold ? Math.min(span.untilMs, listedMs ?? Infinity) : listedMs;
    if (untilMs !== null) ends.push(untilMs);
    if (untilMs === span.untilMs) continue;
    const changedMs = Math.min(untilMs ?? Infinity, span.untilMs ?? Infinity);
    note({ ...span, untilMs }, listing?.planKey ?? null, changedMs);
  }
  const inOrderOfEnd = listed
    .filter(({ agreementId }) => !knownById.has(agreementId))
    .map((one) => ({ ...one, untilMs: earlier(one.untilMs, told.endsMs.get(one.agreementId) ?? null) }))
    .toSorted((one, other) => (one.untilMs ?? Infinity) - (other.untilMs ?? Infinity));
  let isFirst = known.length === 0;
  for (const { agreementId, planKey, untilMs } of inOrderOfEnd) {
    const before = ends.filter((endMs) => untilMs === null || endMs < untilMs);
    const freeFromMs = isFirst
      ? 0
      : before.length > 0
        ? Math.max(...before)
        : Math.min(sentAtMs, untilMs ?? sentAtMs);
    if (told.freshAtMs === null || freeFromMs <= told.freshAtMs) {
      const earliestMs = noneAtMs === null ? 0 : noneAtMs + 1;
      const isStartRead = earliestMs > freeFromMs && earliestMs < (untilMs ?? Infinity);
      const fromMs = isStartRead ? earliestMs : freeFromMs;
      if (untilMs === null || fromMs < untilMs)
        note({ agreementId, fromMs, untilMs, ...(isStartRead ? { isStartRead } : {}) }, planKey, fromMs);
    }
    if (untilMs !== null) ends.push(untilMs);
    isFirst = false;
  }
  const startTold = known.filter(({ agreementId }) => told.startedIds.has(agreementId));
  const isNoneInForce =
    !told.mayBeOld &&
    [...listed, ...startTold].every(({ untilMs }) => untilMs !== null && untilMs <= sentAtMs);
  return { spans, changedFromMs, isNoneInForce };
}
