import { systemHost } from "../../lib/local-convex/host.ts";
import type { Backend, BackendOptions } from "./backend.ts";
import { combinedFunctionsDir } from "./functions-folder.ts";
import { localBackend, START_MS } from "./local-backend.ts";
import { signedIn } from "./signed-in.ts";
import { initializedTemplate } from "./templates.ts";

/** Starts the local engine with Holdfast's functions and those in tests/helpers/functions. */
export async function holdfastBackend(options: BackendOptions): Promise<Backend> {
  const { concurrency = 1, beforeWrite, conflict, env, dataFile } = options;
  const { startMs = START_MS, aheadMs = () => 0 } = options;
  const backend = await localBackend({
    functionsDir: combinedFunctionsDir(),
    startMs,
    template: await initializedTemplate(startMs, dataFile),
    env: { ...env },
    concurrency,
    modelsQueryCache: true,
    host: { ...systemHost, elapsedMs: () => systemHost.elapsedMs() + aheadMs() },
    ...(dataFile === undefined ? {} : { dataFile }),
    inject: {
      // A short delay on each database call makes transactions overlap, so that they can conflict.
      syscallLatencyMs: () => (concurrency > 1 ? 1 : 0),
      ...(beforeWrite === undefined ? {} : { beforeWrite }),
      ...(conflict === undefined ? {} : { conflict }),
    },
  });
  await backend.engine.settled();
  return {
    ...backend,
    as: ({ subject, permissions = [] }) => signedIn(backend, { subject, permissions }),
    setClockMs: (atMs) => backend.clock.setMs(atMs),
    conflictCount: () => backend.engine.counts.conflicts,
  };
}
