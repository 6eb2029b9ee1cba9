import { FEATURE_TOKENS } from "../billing/features.ts";
import { SECOND_MS } from "../../shared/durations.ts";
import { checkUnits, type OutOfRange } from "../../shared/units.ts";
import { sortedMetadata } from "../usage/metadata.ts";
import { LEASE_MS_DEFAULT, LEASE_MS_MAX, LEASE_MS_MIN } from "./lease.ts";
import {
  KIND_DEFAULT,
  type JobLabels,
  type RequestInput,
  type RunnerPlan,
  type WaitOptions,
} from "./types.ts";

/** Long enough for a UUID with a prefix or a content hash, short enough for an index key. */
export const KEY_LENGTH_MAX = 200;
export const KIND_LENGTH_MAX = 64;
export const WORKER_ID_LENGTH_MAX = 64;

/** A runner is a stand-in for a worker, not a batch system: ten thousand steps a minute apart is its end. */
export const RUNNER_STEPS_MAX = 10_000;
export const RUNNER_STEP_MS_MAX = 60 * SECOND_MS;
/** Each step is a transaction that nobody is billed for, so it charges something and leaves room for others. */
export const RUNNER_STEP_MS_MIN = 20;
export const RUNNER_STEP_UNITS_MIN = 1;

/** A request whose numbers were checked and whose defaults are filled in. */
export interface AdmissionRequest extends JobLabels, WaitOptions {
  readonly key: string;
  readonly units: number;
  /** The smallest hold the caller takes; null means the whole of `units`. */
  readonly acceptUnits: number | null;
  readonly allowEmptyHold?: boolean;
  readonly kind: string;
  readonly leaseMs: number;
  readonly runner: RunnerPlan | null;
  readonly feature: string;
  /** `units` is the fallback, until the gate replaces it with a learned estimate. */
  readonly isAuto?: true;
}

/** Checks every number and length of a request. The first one out of range is the refusal. */
export function parseRequest(input: RequestInput): AdmissionRequest | OutOfRange {
  const leaseMs = input.leaseMs ?? LEASE_MS_DEFAULT;
  const kind = input.kind ?? KIND_DEFAULT;
  const isAuto = input.units === "auto";
  const units = input.units === "auto" ? (input.fallbackUnits ?? 0) : input.units;
  const fault =
    checkLength("key", input.key, KEY_LENGTH_MAX) ??
    checkLength("kind", kind, KIND_LENGTH_MAX) ??
    (input.workerId === undefined ? null : checkLength("workerId", input.workerId, WORKER_ID_LENGTH_MAX)) ??
    checkUnits(isAuto ? "fallbackUnits" : "units", units, { minimum: 1 }) ??
    checkAccept(input.acceptUnits, units) ??
    (input.wait === undefined
      ? null
      : checkUnits("wait.belowUnits", input.wait.belowUnits, { maximum: units })) ??
    checkUnits("leaseMs", leaseMs, { minimum: LEASE_MS_MIN, maximum: LEASE_MS_MAX }) ??
    checkRunner(input.runner, leaseMs);
  if (fault !== null) return fault;
  const runner =
    input.runner === undefined ? null : { ...input.runner, endAs: input.runner.endAs ?? "completed" };
  return {
    key: input.key,
    units,
    feature: input.feature ?? FEATURE_TOKENS,
    isAuto: isAuto || undefined,
    metadata: input.metadata,
    workerId: input.workerId,
    acceptUnits: input.acceptUnits ?? null,
    allowEmptyHold: input.allowEmptyHold,
    wait: input.wait,
    kind,
    leaseMs,
    runner,
  };
}

/** What the places of a fingerprint stand for. */
const FINGERPRINT_FIELDS = [
  "units",
  "acceptUnits",
  "kind",
  "leaseMs",
  "runner",
  "feature",
  "metadata",
  "allowEmptyHold",
] as const;

/** The last places are omitted when they have these values, so fingerprints stored without them still match. */
const FINGERPRINT_DEFAULTS = [FEATURE_TOKENS, {}, false];

function valuesOf(fingerprint: string): unknown[] {
  const stored = JSON.parse(fingerprint) as unknown[];
  const required = FINGERPRINT_FIELDS.length - FINGERPRINT_DEFAULTS.length;
  return [...stored, ...FINGERPRINT_DEFAULTS.slice(stored.length - required)];
}

export function allowsEmptyHold(fingerprint: string): boolean {
  return valuesOf(fingerprint)[FINGERPRINT_FIELDS.indexOf("allowEmptyHold")] === true;
}

/** Two requests with one key are the same request when these are equal. */
export function fingerprintOf(request: AdmissionRequest): string {
  const { units, acceptUnits, kind, leaseMs, runner } = request;
  const plan = runner === null ? null : [runner.steps, runner.stepUnits, runner.stepMs, runner.endAs];
  const isPlain = request.feature === FEATURE_TOKENS && Object.keys(request.metadata ?? {}).length === 0;
  const added: unknown[] =
    isPlain && !request.allowEmptyHold ? [] : [request.feature, sortedMetadata(request.metadata)];
  if (request.allowEmptyHold) added.push(true);
  return JSON.stringify([request.isAuto ? "auto" : units, acceptUnits, kind, leaseMs, plan, ...added]);
}

/** Where a request is not the one of a fingerprint: "units was 10000 and is 20000, kind was …", null meaning left out. */
export function differencesFrom(fingerprint: string, request: AdmissionRequest): string {
  const before = valuesOf(fingerprint);
  const now = valuesOf(fingerprintOf(request));
  return FINGERPRINT_FIELDS.flatMap((field, place) => {
    const [was, is] = [JSON.stringify(before[place]), JSON.stringify(now[place])];
    return was === is ? [] : [`${field} was ${was} and is ${is}`];
  }).join(", ");
}

function checkLength(field: string, text: string, maximum: number): OutOfRange | null {
  if (text.length >= 1 && text.length <= maximum) return null;
  const message = `${field} must have 1 to ${maximum} characters`;
  return { code: "out_of_range", field, minimum: 1, maximum, message };
}

function checkAccept(acceptUnits: number | undefined, units: number): OutOfRange | null {
  return acceptUnits === undefined
    ? null
    : checkUnits("acceptUnits", acceptUnits, { minimum: 1, maximum: units });
}

function checkRunner(runner: RequestInput["runner"], leaseMs: number): OutOfRange | null {
  if (runner === undefined) return null;
  // A step has to land inside the lease that the step before it renewed, with room for a slow scheduler.
  const stepMsMax = Math.min(RUNNER_STEP_MS_MAX, Math.floor(leaseMs / 2));
  return (
    checkUnits("runner.steps", runner.steps, { minimum: 1, maximum: RUNNER_STEPS_MAX }) ??
    checkUnits("runner.stepUnits", runner.stepUnits, { minimum: RUNNER_STEP_UNITS_MIN }) ??
    checkUnits("runner.stepMs", runner.stepMs, { minimum: RUNNER_STEP_MS_MIN, maximum: stepMsMax })
  );
}
