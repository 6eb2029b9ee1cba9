/**
 * Runs the emulator as a process: `node lib/emulators/kinde/main.ts --data-file F --port P`. Settings come
 * from environment variables (see config.ts). It prints one line when it is ready, and one line with the reason if it
 * fails.
 */
import { parseArgs } from "node:util";
import { fileClock } from "../../shared/clock.ts";
import { writeLogLine } from "../../shared/log-line.ts";
import { chooseCatalogue } from "./catalogue.ts";
import { readConfig } from "./config.ts";
import { isLoopbackHost } from "./loopback.ts";
import { startEmulator } from "./server.ts";
import { Storage } from "./storage.ts";

function exitWithError(message: string): never {
  writeLogLine("stderr", `kinde emulator: ${message.split("\n")[0]}`);
  process.exit(1);
}

function readOptions() {
  const { values } = parseArgs({
    options: {
      "data-file": { type: "string" },
      port: { type: "string", default: "3220" },
      host: { type: "string", default: "127.0.0.1" },
      catalogue: { type: "string" },
      "test-clock": { type: "string" },
      "exit-with-parent": { type: "boolean", default: false },
    },
  });
  const dataFile = values["data-file"];
  if (dataFile === undefined) throw new Error("--data-file is required.");
  const port = Number(values.port);
  if (!Number.isInteger(port) || port < 0 || port > 65_535)
    throw new Error(`--port ${values.port} is not a valid port.`);
  if (!isLoopbackHost(values.host))
    throw new Error(`--host ${values.host} is not loopback; the emulator is for this machine only.`);
  return { ...values, dataFile, port };
}

async function main(): Promise<void> {
  const options = readOptions();
  const config = readConfig(process.env);
  const catalogue = chooseCatalogue(options.catalogue, process.env);
  const clock = options["test-clock"] === undefined ? { nowMs: Date.now } : fileClock(options["test-clock"]);
  clock.nowMs();
  const storage = Storage.open(options.dataFile);
  const emulator = await startEmulator({
    config,
    catalogue,
    storage,
    host: options.host,
    port: options.port,
    wallNowMs: Date.now,
    nowMs: () => clock.nowMs(),
    report: (error) => {
      const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
      writeLogLine("stderr", `kinde emulator: ${text}`);
    },
  });
  writeLogLine("stdout", `kinde emulator listening on ${emulator.issuer}`);

  let stopping = false;
  const stop = async (): Promise<void> => {
    if (stopping) return;
    stopping = true;
    await emulator.close();
    storage.close();
    process.exit(0);
  };
  process.on("SIGINT", () => void stop());
  process.on("SIGTERM", () => void stop());
  if (options["exit-with-parent"]) {
    process.stdin.resume();
    process.stdin.on("end", () => void stop());
    process.stdin.on("error", () => void stop());
  }
}

main().catch((error: unknown) => exitWithError(error instanceof Error ? error.message : String(error)));
