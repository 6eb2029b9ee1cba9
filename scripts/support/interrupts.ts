// Ctrl-C ends a process before any `finally` of it. What a script must not leave behind is undone at a signal, too.
import { rmSync } from "node:fs";
import { onStopSignal } from "../stack/stop-signals.ts";

type Undo = () => unknown;

/** The newest goes first: a stack ends before its folder is removed. */
const undos = new Set<Undo>();
let foldersInUse = 0;
let endListening = (): void => undefined;
let isInterrupted = false;

/** Has something undone when a signal ends a script that works in a folder of `removedAfter`. Returns what forgets it. */
export function undoneAtSignal(undo: Undo): () => void {
  undos.add(undo);
  return () => void undos.delete(undo);
}

/** Runs `work` and removes the folder, however that ended: a second signal alone does not wait for it. */
export async function removedAfter<T>(folder: string, work: () => Promise<T>): Promise<T> {
  const remove = () => rmSync(folder, { recursive: true, force: true });
  const forget = undoneAtSignal(remove);
  if (foldersInUse++ === 0) endListening = onStopSignal(undoAndExit);
  try {
    return await work();
  } finally {
    // What fails because everything is being undone is no news; the process ends in a moment.
    if (isInterrupted) await new Promise(() => undefined);
    forget();
    if (--foldersInUse === 0) endListening();
    remove();
  }
}

function undoAndExit(exitCode: number): void {
  isInterrupted = true;
  void undoAll().finally(() => process.exit(exitCode));
}

async function undoAll(): Promise<void> {
  for (const undo of [...undos].toReversed()) await undo();
}
