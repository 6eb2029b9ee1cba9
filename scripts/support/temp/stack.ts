import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { CliError } from "../cli.ts";
import { cleanUpOnSignal } from "../interrupts.ts";
import { freePort } from "../../stack/ports.ts";
import { ROOT } from "../root.ts";
import { TENANT_CREDENTIALS } from "../../stack/kinde.ts";

export interface Ports {
  readonly port: number;
  readonly convexPort: number;
  readonly kindePort: number;
}

/** The real stack, as `npm start` runs it, on free ports. */
export interface TempStack {
  readonly url: string;
  readonly convexUrl: string;
  readonly kindeUrl: string;
  /** The URL for browsers. It uses `localhost`, the host name that sign-in works on. */
  readonly siteUrl: string;
  /** The key for the Kinde emulator's control API. */
  readonly kindeControlKey: string;
  readonly operatorKey: string;
  readonly dataDir: string;
  readonly ports: Ports;
  /** Process id of the supervisor. */
  readonly pid: number;
  /** Stops the stack gracefully, as Ctrl-C does, and resolves to its exit code. */
  stop(): Promise<number | null>;
  /** Resolves to the exit code when the stack has exited, or to null if it was killed. */
  readonly ended: Promise<number | null>;
  /** Returns the stack's stdout and stderr so far. */
  output(): string;
}

/** Returns three free ports. */
export async function freePorts(): Promise<Ports> {
  return { port: await freePort(), convexPort: await freePort(), kindePort: await freePort() };
}

/**
 * Starts the stack on `dataDir`, and resolves when it reports that it is running. If it exits first, throws a CliError
 * with its output.
 */
export async function startTempStack(
  dataDir: string,
  {
    ports,
    more = [],
    env = {},
    checkout = ROOT,
  }: { ports?: Ports; more?: readonly string[]; env?: Record<string, string>; checkout?: string } = {},
): Promise<TempStack> {
  const { port, convexPort, kindePort } = ports ?? (await freePorts());
  const options = { "data-dir": dataDir, port, "convex-port": convexPort, "kinde-port": kindePort };
  const argv = Object.entries(options).flatMap(([name, value]) => [`--${name}`, String(value)]);
  // Read the start command from package.json, because another checkout's may differ.
  const { scripts } = JSON.parse(readFileSync(join(checkout, "package.json"), "utf8")) as {
    scripts: { start: string };
  };
  const script = [...scripts.start.split(" ").slice(1), "--exit-with-parent"];
  const child = spawn(process.execPath, [...script, ...argv, ...more], {
    cwd: checkout,
    env: {
      ...process.env,
      CONVEX_URL: "",
      KINDE_ISSUER_URL: "",
      KINDE_SITE_URL: "",
      ...Object.fromEntries(TENANT_CREDENTIALS.map((name) => [name, ""])),
      ...env,
    },
    // Stdin is a pipe that closes when this process exits, so the stack never outlives this process, even after a
    // crash.
    stdio: ["pipe", "pipe", "pipe"],
    // Detach the stack, so that Ctrl-C does not reach it. Otherwise it would get one signal from the terminal and
    // another from `stop`, and a second signal skips the graceful shutdown.
    detached: true,
  });
  child.stdin.on("error", () => undefined);
  let output = "";
  const ended = once(child, "close");
  let isStopping = false;
  const stop = async (): Promise<number | null> => {
    if (!isStopping) child.kill("SIGTERM");
    isStopping = true;
    await ended;
    return child.exitCode;
  };
  const unregister = cleanUpOnSignal(stop);
  void ended.then(unregister);
  const running = new Promise<void>((resolve) => {
    const onData = (chunk: Buffer) => {
      output += chunk.toString("utf8");
      if (output.includes("Holdfast runs.")) resolve();
    };
    child.stdout.on("data", onData);
    child.stderr.on("data", onData);
  });
  await Promise.race([running, ended]);
  if (child.exitCode !== null || child.signalCode !== null)
    throw new CliError(`the stack did not start:\n${output}`);
  return {
    url: `http://127.0.0.1:${port}`,
    convexUrl: `http://127.0.0.1:${convexPort}`,
    kindeUrl: `http://127.0.0.1:${kindePort}`,
    siteUrl: `http://localhost:${port}`,
    dataDir,
    kindeControlKey: readFileSync(join(dataDir, "kinde-control-key"), "utf8").trim(),
    operatorKey: readFileSync(join(dataDir, "operator-key"), "utf8").trim(),
    ports: { port, convexPort, kindePort },
    pid: child.pid ?? 0,
    ended: ended.then(() => child.exitCode),
    output: () => output,
    stop,
  };
}
