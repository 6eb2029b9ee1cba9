/** Assembles one run: the engine, the server, the providers, the injected faults and the checks. */
import { rmSync } from "node:fs";
import { join } from "node:path";

import type { FunctionsBuild } from "../../../lib/local-convex/bundle.ts";
import { RandomChoices } from "./chance.ts";
import { InvariantChecks } from "./checks.ts";
import { WebhookSender } from "./webhook-sender.ts";
import { Coverage } from "./coverage.ts";
import { Deployment } from "./deployment.ts";
import {
  NO_FAULTS,
  HIGH_WEBHOOK_LOSS_FAULTS,
  type Faults,
  isHighWebhookLossSeed,
  DEFAULT_FAULTS,
} from "./faults.ts";
import type { MirroredRowChange } from "./mirror.ts";
import { Provider } from "./provider.ts";
import { hasTrialsAndEarlierTotals, startsNewPeriods } from "./seeds.ts";
import { createScratchFolder } from "./scratch-folder.ts";
import { OPERATOR_KEY_HASH, Server, SERVER_SECRET } from "./server.ts";
import { SimClock } from "./sim-clock.ts";
import { Trace } from "./trace.ts";
import { SimulatedEventLoop } from "./event-loop.ts";
import { createSimulatedFetch } from "./wire.ts";
import { StripeMeters } from "./stripe.ts";

/** Runs start three minutes before a month ends, so that a new billing cycle and a new month begin during the steps. */
const START_MS = Date.UTC(2026, 9, 31, 23, 57);
const CONCURRENCY = 6;

/** The tables left out of the trace, because the crons' constant writes to them would drown out everything else. */
const QUIET_TABLES = new Set(["_cron_state", "runs", "providerTokens"]);

/** The functions to run, built once for all seeds. */
export interface BuiltFunctions {
  readonly functionsDir: string;
  readonly build: FunctionsBuild;
}

export class SimulatedWorld {
  readonly chance: RandomChoices;
  readonly turns: SimulatedEventLoop;
  readonly clock: SimClock;
  readonly trace: Trace;
  readonly faults: Faults = { ...NO_FAULTS };
  readonly checks: InvariantChecks;
  readonly coverage: Coverage = new Coverage(() => this.checks.mirror);
  readonly deployment: Deployment;
  readonly server: Server;
  readonly provider: Provider;
  readonly stripe: StripeMeters = new StripeMeters(
    () => this.provider.nowMs(),
    (violation) => this.fail(violation),
  );
  readonly webhookSender: WebhookSender;
  /** The run's first violation or error, which ends it. */
  violation: Error | null = null;
  private readonly folder = createScratchFolder();
  readonly seed: number;

  constructor(seed: number, functions: BuiltFunctions) {
    this.seed = seed;
    this.chance = new RandomChoices(seed);
    this.turns = new SimulatedEventLoop(this.chance.fork("turns"));
    this.clock = new SimClock(this.turns, START_MS);
    this.trace = new Trace(() => this.turns.elapsedMs);
    this.checks = new InvariantChecks(
      {
        hasReturned: (id, ...total) => this.provider.find(id) && this.provider.hasReturned(id, ...total),
        hasHad: (id, ...total) => this.provider.find(id) && this.provider.hasHad(id, ...total),
      },
      () => this.clock.nowMs(),
      (violation) => this.fail(violation),
    );
    // Setting the clock back affects only Holdfast. The provider's clock never goes back.
    let providerMs = 0;
    this.provider = new Provider(
      () => (providerMs = Math.max(providerMs, this.clock.nowMs())),
      this.chance.fork("provider"),
      (event) => this.webhookSender.send(event),
      startsNewPeriods(this),
      hasTrialsAndEarlierTotals(this),
    );
    this.deployment = new Deployment({
      ...functions,
      turns: this.turns,
      clock: this.clock,
      trace: this.trace,
      chance: this.chance.fork("engine"),
      dataFile: join(this.folder, "data.sqlite"),
      env: {
        HOLDFAST_SERVER_SECRETS: SERVER_SECRET,
        HOLDFAST_OPERATOR_KEY_HASH: OPERATOR_KEY_HASH,
        HOLDFAST_SHORT_URL: "https://hold.example",
        KINDE_ISSUER_URL: "https://provider.simulated",
        HOLDFAST_STRIPE_KEY: "sk_test_simulated",
        HOLDFAST_STRIPE_URL: "https://stripe.simulated",
        KINDE_M2M_CLIENT_ID: "machine",
        KINDE_M2M_CLIENT_SECRET: "s".repeat(40),
      },
      concurrency: CONCURRENCY,
      fetch: createSimulatedFetch({
        provider: this.provider,
        stripe: this.stripe,
        machine: this.turns.machine(),
        faults: this.faults,
        chance: this.chance.fork("way to the provider"),
        trace: this.trace,
      }),
      faults: this.faults,
      onOpen: (engine) => this.checks.opened(engine),
      onCommit: (engine, written) => this.noteCommit(this.checks.committed(engine, written)),
    });
    this.server = new Server(
      this.turns.machine(),
      this.deployment,
      this.faults,
      this.chance.fork("wire"),
      () => this.clock.nowMs(),
      (args) => this.coverage.lostResponse(args),
    );
    this.webhookSender = new WebhookSender(
      this.server,
      this.faults,
      this.chance.fork("courier"),
      this.checks,
      this.trace,
      (error) => this.fail(error),
    );
  }

  /** Runs `work` on the simulated event loop until it finishes or a violation occurs. */
  async run(work: () => Promise<void>): Promise<void> {
    let isDone = false;
    const done = work()
      .catch((error: unknown) => this.fail(error))
      .finally(() => {
        isDone = true;
      });
    await this.turns.drive(() => isDone || this.violation !== null);
    if (this.violation === null) await done;
  }

  fail(error: unknown): void {
    if (this.violation !== null) return;
    this.violation = error instanceof Error ? error : new Error(String(error));
    this.trace.note(`VIOLATION ${this.violation.message}`);
  }

  startFaults(): void {
    Object.assign(this.faults, isHighWebhookLossSeed(this.seed) ? HIGH_WEBHOOK_LOSS_FAULTS : DEFAULT_FAULTS);
  }

  stopFaults(): void {
    Object.assign(this.faults, NO_FAULTS);
  }

  close(): void {
    this.deployment.crash();
    rmSync(this.folder, { recursive: true, force: true });
  }

  private noteCommit(changes: readonly MirroredRowChange[]): void {
    this.coverage.committed(changes);
    const tables = new Map<string, number>();
    for (const { table } of changes) {
      if (!QUIET_TABLES.has(table)) tables.set(table, (tables.get(table) ?? 0) + 1);
    }
    if (tables.size === 0) return;
    this.trace.note(`commit ${[...tables].map(([table, count]) => `${table}:${count}`).join(" ")}`);
  }
}
