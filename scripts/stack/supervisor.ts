// From a data directory and two ports to a running stack, and back to nothing. scripts/start.ts is its command line.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { isLoopbackHost } from "../../lib/kinde-emulator/loopback.ts";
import { type Lock, type LockOwner, takeLock } from "../../lib/shared/file-lock.ts";
import { ensureBuilt } from "../build/next-build.ts";
import { Children, type ChildSpec } from "./children.ts";
import { CliError } from "../support/cli.mjs";
import { callAsOperator, runAudit } from "../support/convex-call.ts";
import { dropDraft, isHalfExchanged } from "../backup/replace-data.ts";
import { hasTenant, type KindeStack, planKinde, requireOwnSettings } from "./kinde.ts";
import { devSetupError } from "./convex-dev.ts";
import type { SupervisorOptions } from "./options.ts";
import { watchReplica } from "./replica-watch.ts";
import { keepReplicating } from "./replication.ts";
import { handOver, HANDOVER_SIGNAL, requestHandover } from "./handover.ts";
import { LastUploads } from "./last-uploads.ts";
import { keepRunning } from "./restart.ts";
import { logFormat } from "./log-format.ts";
import { requirePort } from "./ports.ts";
import { requireBuildPackages, requireSqlite } from "./preflight.ts";
import { beingCopied, isStack, needsNewDatabase, openDataDir } from "./data-dir.ts";
import { openSecretsFor, type Secrets } from "./secrets.ts";
import { bundleProcesses } from "../build/serve-bundle.ts";
import {
  EMULATOR,
  emulatorSpec,
  ENGINE,
  engineSpec,
  LITESTREAM,
  litestreamSpec,
  localUrl,
  offlineSpec,
  WEB,
  webSpec,
} from "./processes.ts";
import { waitForSpace } from "./disk-space.ts";
import { StatusFeed } from "./status.ts";
import { prepareClock } from "./test-clock.ts";
import { waitHealthy } from "./wait-healthy.ts";
import { warmUp } from "./warm-up.ts";
import { ENGINE_FILE, REPLICA_FOLDER } from "../backup/files.ts";
import { supersededMessage, writeRole } from "../backup/generations.ts";
import { checkReplica, prepareReplica, type Replica } from "../backup/replica.ts";
import { restoredAtEnv } from "../backup/restored-at.ts";
import { welcome } from "./welcome.ts";

const LOOPBACK = "127.0.0.1";
const HEALTHY_TIMEOUT_MS = 60_000;
/** `next dev` compiles before its first answer. */
const HEALTHY_TIMEOUT_DEV_MS = 180_000;
const AUDIT_WAIT_MS = 5_000;
const ENGINE_IS_SLOW_AFTER_MS = 15_000;
const ENGINE_IS_SLOW = `waiting for ${ENGINE}; it may be indexing a large table after an upgrade`;
/** The children of a supervisor that was killed notice within moments; their ports come free then. */
const ORPHAN_GRACE_MS = 7000;

/**
 * Runs the stack until `stop` is aborted, restarting parts that crash. Returns the exit code: 0 when asked to stop,
 * 1 after a crash loop, a failed handover or unfinished uploads.
 * Throws CliError for whatever keeps it from starting; nothing is left running then.
 */
export async function supervise(options: SupervisorOptions, stop: AbortController): Promise<number> {
  openDataDir(options.dataDir);
  const lockPath = join(options.dataDir, "supervisor.lock");
  const children = new Children(options.root, logFormat);
  const uploads = new LastUploads(stop.signal, options.drainSeconds);
  stop.signal.addEventListener("abort", () => void children.stopAll(), { once: true });
  if (options.handover)
    await requestHandover(lockPath, noteOf(options), () => prepareHandover(options, children), stop.signal);
  const lock = lockDataDir(lockPath, options);
  let failure: string | null = null;
  let hasStarted = false;
  const status = new StatusFeed(
    children,
    options.convexUrl === null ? join(options.dataDir, ENGINE_FILE) : null,
  );
  const retired = new AbortController();
  const signal = AbortSignal.any([stop.signal, retired.signal]);
  // A request during the start is ignored, because its sender may give up before the start ends.
  const handoverRequested = new Promise<void>((resolve) =>
    process.on(HANDOVER_SIGNAL, () => hasStarted && resolve()),
  );
  const fail = (reason: string | null): void => {
    if (children.stopping) return;
    failure = reason;
    stop.abort();
  };
  const watch = async (spec: ChildSpec, readyUrl: string) => {
    const reason = await keepRunning({
      start: () => status.run(options.offline ? offlineSpec(spec, peerUrls(options)) : spec),
      readyUrl,
      // After the data directory has been wiped, a restarted engine would create a database without the checks of a start.
      mayRestart: () =>
        hasStarted && (spec.name !== ENGINE || existsSync(join(options.dataDir, ENGINE_FILE))),
      // The web process must answer while the disk is full.
      waitForCause: spec.name === WEB ? undefined : () => waitForDisk(spec, options, status, signal),
      signal,
      log,
    });
    if (!retired.signal.aborted) fail(reason);
    // Not a failure: a service manager would restart this version, which would take the database back.
    else if (spec.name === WEB) stop.abort();
  };
  try {
    await startStack(options, {
      children,
      status,
      uploads,
      watch,
      fail,
      signal,
      graceMs: lock.takenOver ? ORPHAN_GRACE_MS : 0,
    });
    hasStarted = true;
    await Promise.race([aborted(stop.signal), handoverRequested]);
    if (!stop.signal.aborted) {
      retired.abort();
      status.publish({ replicatedAtMs: null });
      await handOver(children, lock, lockPath, stop.signal).catch((error: Error) => fail(error.message));
    }
    await aborted(stop.signal);
  } catch (error) {
    // What fails because everything is being stopped is not the fault to tell about.
    if (!stop.signal.aborted) throw error;
  } finally {
    await children.stopAll();
    await options.demo?.close();
    lock.release();
  }
  return report(failure ?? (retired.signal.aborted ? null : uploads.failure));
}

function lockDataDir(lockPath: string, options: SupervisorOptions): Lock {
  const outcome = takeLock(lockPath, noteOf(options));
  if (outcome.kind === "held") {
    if (!isStack(outcome.owner)) throw beingCopied(options.dataDir, outcome.owner);
    throw new CliError(
      `already running on ${options.dataDir} (process ${outcome.owner.pid}); stop it first, or choose another --data-dir`,
    );
  }
  if (outcome.kind === "contended") {
    throw new CliError(`cannot acquire the lock ${lockPath}; delete it if its process has exited`);
  }
  return outcome.lock;
}

const log = (line: string): void => console.error(`holdfast: ${line}`);

function waitForDisk(
  { name }: ChildSpec,
  { dataDir }: SupervisorOptions,
  status: StatusFeed,
  signal: AbortSignal,
): Promise<boolean> {
  return waitForSpace(dataDir, signal, (diskFault) => {
    if (name === ENGINE) status.publish({ diskFault });
    log(
      diskFault === null
        ? `${dataDir} is writable again; restarting ${name}`
        : `${name} is stopped until ${dataDir} is writable: ${diskFault}`,
    );
  });
}

function peerUrls(options: SupervisorOptions): string[] {
  const { engineUrl, emulatorUrl } = noteOf(options);
  return [localUrl(options.host, options.port), String(engineUrl), String(emulatorUrl)].filter(Boolean);
}

/** For `npm run clock`, `npm run backup` and a build, which find the running stack by its lock. */
function noteOf({
  host,
  port,
  replicaUrl,
  testClock,
  convexUrl,
  convexPort,
  kindePort,
  dev,
  apiOnly,
  standalone,
}: SupervisorOptions): LockOwner["note"] {
  const engineUrl = convexUrl === null ? `http://${LOOPBACK}:${convexPort}` : "";
  const emulatorUrl =
    apiOnly || standalone || hasTenant(process.env) ? "" : `http://${LOOPBACK}:${kindePort}`;
  return {
    testClock,
    engineUrl,
    emulatorUrl,
    servesBuild: !dev,
    handsOver: !dev,
    webUrl: localUrl(host, port),
    replicates: replicaUrl !== null,
  };
}

interface Starting {
  readonly children: Children;
  readonly status: StatusFeed;
  readonly uploads: LastUploads;
  /** Starts a part and keeps it running. Settles when it has ended, so nobody waits for it. */
  readonly watch: (spec: ChildSpec, readyUrl: string) => Promise<void>;
  /** Stops the stack with exit code 1. */
  readonly fail: (reason: string) => void;
  readonly signal: AbortSignal;
  readonly graceMs: number;
}

async function startStack(options: SupervisorOptions, starting: Starting): Promise<void> {
  const { signal } = starting;
  if (isHalfExchanged(options.dataDir)) {
    throw new CliError(`a restore into ${options.dataDir} was interrupted; run it again with --replace`);
  }
  if (dropDraft(options.dataDir)) console.log("discarded an interrupted restore; the data is unchanged");
  const isNew = options.convexUrl === null && needsNewDatabase(options);
  // Before the secrets: a start that the replica refuses must not leave new ones for the restore to keep.
  const { replicaUrl } = options;
  const replica =
    replicaUrl === null ? null : await prepareReplica(options.dataDir, replicaUrl, isNew, options.takesOver);
  const replicaFolder = join(options.dataDir, REPLICA_FOLDER);
  if (replica === null && options.convexUrl === null && !options.offline && existsSync(replicaFolder))
    log(
      `this data has a replica, but --replica-url is not set, so new writes are not replicated; if that is intended, delete ${replicaFolder}`,
    );
  const secrets = openSecretsFor(options.convexUrl, options.dataDir, process.env);
  requireOwnSettings(process.env);
  const kinde = planKinde({ ...options, env: process.env, secrets });
  await requirePorts(options, kinde, starting.graceMs);
  await build(options, starting.children);
  await options.demo?.prepare(signal);
  if (signal.aborted) return;

  const clockFile =
    options.convexUrl === null ? prepareClock(options.dataDir, options.testClock, Date.now()) : null;
  await startEmulator(options, kinde, clockFile, starting);
  if (signal.aborted) return;
  const setup = { secrets, kinde, clockFile, replica };
  const isEmbedded = options.convexUrl === null;
  const convexUrl = options.convexUrl ?? startEngine(options, setup, starting);
  // The web server loads while the engine does. With a new database it waits, or its spool could suggest a lost one.
  if (isNew) await waitForEngine(convexUrl, signal);
  if (!isEmbedded) await checkDeployment(options, convexUrl, setup, signal);
  if (signal.aborted) return;
  const webUrl = startWeb(options, convexUrl, setup, starting);
  if (isEmbedded) await waitForEngine(convexUrl, signal);
  if (signal.aborted) return;
  // Only now: a database that the engine refuses must not replace the replica.
  if (replica !== null) startReplication(options.dataDir, replica, starting);

  const timeoutMs = options.dev ? HEALTHY_TIMEOUT_DEV_MS : HEALTHY_TIMEOUT_MS;
  if (!(await waitHealthy("the app", `${webUrl}/api/health`, { timeoutMs, signal }))) return;
  if (!options.dev) console.log(`warm-up: ${await warmUp({ webUrl, convexUrl, secrets, signal })}`);
  starting.status.publish({ isWarmingUp: false });
  await auditWhileServing(convexUrl, secrets, signal);
  if (signal.aborted) return;
  const running = { convexUrl, webUrl, secrets, kinde };
  console.log((await options.demo?.open(running)) ?? welcome(options, running));
}

async function build(options: SupervisorOptions, children: Children): Promise<void> {
  if (options.dev) requireBuildPackages(options.root);
  else if (options.apiOnly) bundleProcesses(options.root);
  else await ensureBuilt(options.root, children);
}

/** The checks of a start that can run beside the old server. */
async function prepareHandover(options: SupervisorOptions, children: Children): Promise<void> {
  await requireAppPort(options, 0);
  requireSqlite();
  requireOwnSettings(process.env);
  if (options.replicaUrl !== null) await checkReplica(options.dataDir, options.replicaUrl, false);
  if (existsSync(join(options.dataDir, "server-secret")))
    planKinde({ ...options, env: process.env, secrets: openSecretsFor(null, options.dataDir, process.env) });
  await build(options, children);
}

/** The audit takes up to a minute with many customers. It does not hold up requests, and the start waits only briefly. */
async function auditWhileServing(convexUrl: string, secrets: Secrets, signal: AbortSignal): Promise<void> {
  const audited = runAudit(convexUrl, secrets, signal).then(
    ({ budgets, repaired }) => console.log(`audit: ${budgets} open budgets checked, ${repaired} repaired`),
    (error: Error) => {
      if (!signal.aborted) log(`${error.message}; the hourly audit will check the budgets`);
    },
  );
  await Promise.race([audited, sleep(AUDIT_WAIT_MS, undefined, { ref: false })]);
}

/** Throws CliError unless the Convex deployment accepts this server's secrets. */
async function checkDeployment(
  { dev, dataDir }: SupervisorOptions,
  url: string,
  { secrets, kinde }: Setup,
  signal: AbortSignal,
): Promise<void> {
  const waiting = { timeoutMs: HEALTHY_TIMEOUT_MS, signal };
  // A developer should hear at once that it is not running, which the query reports.
  if (!dev && !(await waitHealthy("the Convex deployment in CONVEX_URL", `${url}/version`, waiting))) return;
  await callAsOperator(url, "query", "health:forOperators", {}, secrets, signal).catch((cause: unknown) => {
    throw dev ? devSetupError(dataDir, secrets, kinde, cause) : cause;
  });
}

/** Returns its URL at once. */
function startWeb(options: SupervisorOptions, convexUrl: string, setup: Setup, starting: Starting): string {
  const { host, port, dev, apiOnly, drainSeconds, spoolFsync } = options;
  const { secrets, kinde, clockFile } = setup;
  const url = localUrl(host, port);
  const spec = webSpec({
    host,
    port,
    convexUrl,
    serverSecret: secrets.serverSecret,
    operatorKey: secrets.operatorKey,
    kindeEnv: kinde.webEnv,
    shortUrl: kinde.shortUrl,
    spoolDir: join(options.dataDir, "spool"),
    spoolFsync,
    clockFile,
    dev,
    apiOnly,
    drainSeconds,
  });
  // Not the health check, which also fails while the engine restarts.
  void starting.watch(spec, `${url}/api/v1/openapi.json`);
  return url;
}

async function requireAppPort({ host, port }: SupervisorOptions, graceMs: number): Promise<void> {
  const app = { what: "the app", host, port, isBrowsed: isLoopbackHost(host) };
  await requirePort({ ...app, option: "--port", hostOption: "--host" }, graceMs);
}

async function requirePorts(options: SupervisorOptions, kinde: KindeStack, graceMs: number): Promise<void> {
  await requireAppPort(options, graceMs);
  if (kinde.emulator !== null) {
    const emulator = { what: "the Kinde emulator", host: LOOPBACK, port: kinde.emulator.port };
    await requirePort({ ...emulator, option: "--kinde-port", hostOption: "--host" }, graceMs);
  }
  if (options.convexUrl !== null) return;
  const engine = { what: ENGINE, host: LOOPBACK, port: options.convexPort };
  await requirePort({ ...engine, option: "--convex-port", hostOption: "--host" }, graceMs);
}

/** Before Convex, which reads limits from it. */
async function startEmulator(
  options: SupervisorOptions,
  { emulator, issuerUrl }: KindeStack,
  clockFile: string | null,
  starting: Starting,
): Promise<void> {
  if (emulator === null) return;
  requireSqlite();
  const dataFile = join(options.dataDir, "kinde.sqlite");
  const readyUrl = `${issuerUrl}/.well-known/openid-configuration`;
  void starting.watch(emulatorSpec({ ...emulator, dataFile, clockFile }), readyUrl);
  const waiting = { timeoutMs: HEALTHY_TIMEOUT_MS, signal: starting.signal };
  await waitHealthy(EMULATOR, readyUrl, waiting);
}

function startReplication(
  dataDir: string,
  replica: Replica,
  { children, status, uploads, signal, fail }: Starting,
): void {
  let hasSynced = false;
  uploads.track(replica.socket, join(dataDir, ENGINE_FILE));
  status.publish({ replicatedAtMs: Date.now(), isReplicaCopying: true });
  void keepReplicating({
    start: () => status.run(litestreamSpec(replica.configFile)),
    kill: () => children.kill(LITESTREAM),
    socket: replica.socket,
    onSynced(replicatedAtMs) {
      if (signal.aborted) return;
      hasSynced = true;
      status.publish({ replicatedAtMs, isReplicaCopying: false });
    },
    signal,
    log,
  });
  const onFault = (replicaFault: string | null): void => status.publish({ replicaFault });
  const stopIfSuperseded = async (): Promise<void> => {
    if ((await watchReplica(replica, { hasSynced: () => hasSynced, onFault, signal, log })) === "stopped")
      return;
    fail(supersededMessage(replica.url));
    // Without a drain, during which this server would acknowledge more writes that the new one lacks.
    children.kill(WEB);
    writeRole(dataDir, { kind: "superseded" });
  };
  stopIfSuperseded().catch((error: Error) => log(error.message));
}

interface Setup {
  readonly secrets: Secrets;
  readonly kinde: KindeStack;
  readonly clockFile: string | null;
  readonly replica: Replica | null;
}

/** Returns its URL at once. */
function startEngine(
  options: SupervisorOptions,
  { secrets, kinde, clockFile, replica }: Setup,
  starting: Starting,
): string {
  requireSqlite();
  const dataFile = join(options.dataDir, ENGINE_FILE);
  const url = `http://${LOOPBACK}:${options.convexPort}`;
  const spec = engineSpec({
    dataFile,
    port: options.convexPort,
    clockFile,
    secrets,
    kindeEnv: { ...kinde.functionsEnv, ...restoredAtEnv(options.dataDir, process.env) },
    shortUrl: kinde.shortUrl,
    watch: options.dev,
    replica,
  });
  void starting.watch({ ...spec, beforeStop: () => starting.uploads.wait() }, `${url}/version`);
  return url;
}

async function waitForEngine(url: string, signal: AbortSignal): Promise<void> {
  const slow = setTimeout(() => console.log(ENGINE_IS_SLOW), ENGINE_IS_SLOW_AFTER_MS);
  // As long as it lives: its end ends the waiting. Cut off after a time, it would begin again at the next start.
  await waitHealthy(ENGINE, `${url}/version`, { timeoutMs: Infinity, signal });
  clearTimeout(slow);
}

function aborted(signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve();
  return new Promise((resolve) => signal.addEventListener("abort", () => resolve(), { once: true }));
}

function report(failure: string | null): number {
  if (failure === null) {
    console.log("stopped");
    return 0;
  }
  console.error(`holdfast: ${failure}; stopped the other processes`);
  return 1;
}
