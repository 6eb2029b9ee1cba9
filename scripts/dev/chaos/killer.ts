// Chooses which processes to kill and when. The seed determines the schedule, but not what a process is doing at that
// time.
import { setTimeout as sleep } from "node:timers/promises";
import type { RandomChoices } from "../simulator/chance.ts";
import { CliError } from "../../support/cli.ts";
import type { ChaosStack, StackProcessName } from "./stack.ts";

/** The relative frequency of each kind of kill. */
const WEIGHTS = { engine: 4, web: 4, emulator: 2, "engine and web": 1, everything: 2, worker: 3 } as const;
const REPLICATED_WEIGHTS = { ...WEIGHTS, litestream: 4 } as const;
type KillTarget = keyof typeof REPLICATED_WEIGHTS;

const VICTIMS: Readonly<Record<Exclude<KillTarget, "worker" | "everything">, readonly StackProcessName[]>> = {
  engine: ["engine"],
  web: ["web"],
  emulator: ["emulator"],
  "engine and web": ["engine", "web"],
  litestream: ["litestream"],
};

/** The probability that a killed process is killed again while it restarts. */
const KILL_AGAIN_PROBABILITY = 0.2;

/** The range of the delay between all processes being ready and the next kill. */
const BEFORE_KILL_MS = { first: 50, last: 1_500 } as const;
/** The minimum and maximum delay between restarting a process and killing it again during its startup. */
const WHILE_STARTING_MS = { first: 100, last: 1_500 } as const;

/** One SIGKILL, sent to one process or to several at once. */
export interface Kill {
  readonly kind: KillTarget | "what was starting";
  readonly processes: number;
}

export interface KillerOptions {
  readonly stack: ChaosStack;
  readonly chance: RandomChoices;
  readonly kills: number;
  /** Kills one running worker. Returns false if none is running. */
  readonly killWorker: (chance: RandomChoices) => boolean;
  /** Called for each kill. `number` starts at 1. */
  readonly onKill: (number: number, kill: Kill) => void;
}

/** Performs `options.kills` kills, waiting for the restart after each. Every process is running when it returns. */
export async function killAndRestart(options: KillerOptions): Promise<readonly Kill[]> {
  const { stack, chance, kills, killWorker, onKill } = options;
  const done: Kill[] = [];
  const note = (kind: Kill["kind"], processes: number): void => {
    done.push({ kind, processes });
    onKill(done.length, { kind, processes });
  };
  while (done.length < kills) {
    await sleep(chance.between(BEFORE_KILL_MS.first, BEFORE_KILL_MS.last));
    requireAlive(stack);
    const aim = stack.names.includes("litestream")
      ? chance.weighted(REPLICATED_WEIGHTS)
      : chance.weighted(WEIGHTS);
    if (aim === "worker") {
      if (killWorker(chance)) note(aim, 1);
      continue;
    }
    const victims = aim === "everything" ? stack.names : VICTIMS[aim];
    await stack.kill(victims);
    note(aim, victims.length);
    await stack.respawned(victims);
    if (chance.happens(KILL_AGAIN_PROBABILITY) && done.length < kills) {
      await sleep(chance.between(WHILE_STARTING_MS.first, WHILE_STARTING_MS.last));
      await stack.kill(victims);
      note("what was starting", victims.length);
    }
    await stack.ready(victims);
  }
  return done;
}

/** Throws if a process exited without being killed. That is a bug, and waiting for its restart would hide it. */
function requireAlive(stack: ChaosStack): void {
  const [dead] = stack.dead();
  if (dead !== undefined) {
    throw new CliError(`${dead} exited unexpectedly; see ${stack.dataDir}/logs`);
  }
}
