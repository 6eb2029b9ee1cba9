/**
 * The control API, for tests and for the operator's screens, which call it through Holdfast's server. It requires the
 * control key, and rejects any request with an Origin header, so that web pages cannot call it.
 */
import { existsSync, statSync } from "node:fs";
import { isAbsolute } from "node:path";
import { z } from "zod";
import { equalInConstantTime } from "../../shared/secrets.ts";
import { apiRefusal, json, type EmulatorResponse } from "./responses.ts";
import { getUserOrThrow, parseBody } from "./api-input.ts";
import { agreementsOf, findAgreement, startAgreement } from "./billing.ts";
import { findPlan } from "./catalogue.ts";
import { listChangesAfter } from "./changes.ts";
import type { EmulatorRequest, Emulator, Route } from "./context.ts";
import { newFaultSchema } from "./fault-kinds.ts";
import { FAULTS_MAX, type Faults } from "./faults.ts";
import { allMeters, currentMeterTotal, writeMeter } from "./meters.ts";
import type { RequestLog } from "./request-log.ts";
import { StateFileError } from "./storage.ts";
import { createUser, listUsers, newUserSchema } from "./users.ts";

/** The maximum number of users, and of meters, that GET /control/state returns. */
const STATE_ROWS_MAX = 1_000;
const CHANGES_MAX = 500;

/** Throws a 403 `Refusal` if the request may come from a web page, and a 401 if the control key is missing or wrong. */
export function authorizeControl({ config }: Emulator, { headers }: Pick<EmulatorRequest, "headers">): void {
  if (headers["origin"] !== undefined) {
    throw apiRefusal(403, "ORIGIN_REFUSED", "The control API does not accept browser requests.");
  }
  const key = /^Bearer (.+)$/.exec(headers["authorization"] ?? "")?.[1] ?? "";
  if (!equalInConstantTime(config.controlKey, key)) {
    throw apiRefusal(401, "CONTROL_KEY_INVALID", "The control key is missing or invalid.");
  }
}

/** Builds the control routes. `faults` and `log` are this process's in-memory state. */
export function controlRoutes(faults: Faults, log: RequestLog): Route[] {
  return [
    { method: "GET", path: "/control/state", handler: (emulator) => showState(emulator, faults) },
    { method: "POST", path: "/control/users", handler: addUser },
    { method: "POST", path: "/control/users/{id}/plan", handler: changePlan },
    {
      method: "POST",
      path: "/control/faults",
      handler: (emulator, call) => addFault(emulator, call, faults),
    },
    { method: "DELETE", path: "/control/faults", handler: (_, call) => removeFaults(call, faults) },
    { method: "POST", path: "/control/keys/rotate", handler: rotateKeys },
    { method: "POST", path: "/control/meter", handler: addUsage },
    { method: "POST", path: "/control/backup", handler: backUp },
    { method: "GET", path: "/control/changes", handler: showChanges },
    {
      method: "GET",
      path: "/control/log",
      handler: (_, call) => json(200, { entries: log.after(readAfterSeq(call)) }),
    },
  ];
}

function showState(emulator: Emulator, faults: Faults): EmulatorResponse {
  const users = listUsers(emulator, { afterId: null, email: null, limit: STATE_ROWS_MAX });
  return json(200, {
    issuer: emulator.issuer,
    strict: emulator.config.strict,
    nowMs: emulator.nowMs(),
    currentKid: emulator.keys.currentKid(),
    plans: emulator.catalogue.plans.map(({ key, name }) => ({ key, name })),
    users,
    agreements: users.flatMap((user) => agreementsOf(emulator, user.customerId)),
    meters: allMeters(emulator, STATE_ROWS_MAX).map((meter) => ({
      ...meter,
      totalUnits: currentMeterTotal(emulator, findAgreement(emulator, meter.agreementId)!, meter.featureKey),
    })),
    faults: faults.list(emulator.wallNowMs()),
    struck: faults.listHistory(),
  });
}

const backupBody = z.object({ file: z.string().min(1) }).strict();

/** Copies the state into a new file on this machine. */
function backUp(emulator: Emulator, call: EmulatorRequest): EmulatorResponse {
  const { file } = parseBody(backupBody, call);
  if (!isAbsolute(file) || existsSync(file)) {
    throw apiRefusal(400, "FILE_REFUSED", "The file must be an absolute path that does not exist yet.");
  }
  try {
    emulator.storage.copyTo(file);
  } catch (error) {
    if (!(error instanceof StateFileError)) throw error;
    throw apiRefusal(400, "FILE_REFUSED", error.message);
  }
  return json(200, { bytes: statSync(file).size });
}

const userBody = newUserSchema
  .extend({ planKey: z.string().optional(), signedUpAtMs: z.int().min(0).optional() })
  .strict();

/** Creates a user with a plan. `signedUpAtMs` backdates the user, the agreement and their events. */
function addUser(current: Emulator, call: EmulatorRequest): EmulatorResponse {
  const { planKey, signedUpAtMs = Infinity, ...fields } = parseBody(userBody, call);
  const emulator = { ...current, nowMs: (): number => Math.min(signedUpAtMs, current.nowMs()) };
  const created = createUser(emulator, fields);
  if (created.kind === "email_taken")
    throw apiRefusal(409, "EMAIL_TAKEN", "A user with this email already exists.");
  const agreement = startAgreement(
    emulator,
    created.user.customerId,
    requireKnownPlan(emulator, planKey ?? emulator.catalogue.signUpPlan),
  );
  return json(201, { user: created.user, agreement });
}

function changePlan(emulator: Emulator, call: EmulatorRequest): EmulatorResponse {
  const { planKey } = parseBody(z.strictObject({ planKey: z.string() }), call);
  const user = getUserOrThrow(emulator, call.params["id"]!);
  return json(200, {
    agreement: startAgreement(emulator, user.customerId, requireKnownPlan(emulator, planKey)),
  });
}

function addFault(emulator: Emulator, call: EmulatorRequest, faults: Faults): EmulatorResponse {
  const settings = parseBody(newFaultSchema, call);
  const id = faults.add(settings, emulator.wallNowMs());
  if (id === null)
    throw apiRefusal(
      409,
      "TOO_MANY_FAULTS",
      `The limit of ${FAULTS_MAX} faults is reached. Remove one first.`,
    );
  return json(201, { id, settings });
}

function removeFaults({ query }: EmulatorRequest, faults: Faults): EmulatorResponse {
  return json(200, { removed: faults.remove(query.get("id")) });
}

function rotateKeys(emulator: Emulator, call: EmulatorRequest): EmulatorResponse {
  const { retireOld } = parseBody(z.strictObject({ retireOld: z.boolean().default(false) }), call);
  return json(200, { kid: emulator.keys.rotate(emulator.wallNowMs(), { retireOld }) });
}

/** Simulates another program writing to a meter, by adding usage that Holdfast did not send. */
function addUsage(emulator: Emulator, call: EmulatorRequest): EmulatorResponse {
  const body = z.strictObject({ agreementId: z.string(), featureKey: z.string(), deltaUnits: z.int() });
  const { agreementId, featureKey, deltaUnits } = parseBody(body, call);
  const agreement = findAgreement(emulator, agreementId);
  if (agreement === null) throw apiRefusal(404, "AGREEMENT_NOT_FOUND", "Agreement not found.");
  const write = { valueUnits: deltaUnits, type: "delta", usedAtMs: emulator.nowMs() } as const;
  const outcome = writeMeter(emulator, { agreement, featureKey }, write);
  if (outcome.kind === "refused") throw apiRefusal(400, outcome.code, outcome.message);
  return json(200, {
    recordId: outcome.recordId,
    totalUnits: currentMeterTotal(emulator, agreement, featureKey),
  });
}

function showChanges(emulator: Emulator, call: EmulatorRequest): EmulatorResponse {
  return json(200, { changes: listChangesAfter(emulator, readAfterSeq(call), CHANGES_MAX) });
}

function readAfterSeq({ query }: EmulatorRequest): number {
  const after = Number(query.get("after") ?? 0);
  if (!Number.isSafeInteger(after)) throw apiRefusal(400, "INVALID_REQUEST", "after must be a whole number");
  return after;
}

export function requireKnownPlan({ catalogue }: Emulator, planKey: string): string {
  if (findPlan(catalogue, planKey) === null) throw apiRefusal(400, "PLAN_NOT_FOUND", "Plan not found.");
  return planKey;
}
