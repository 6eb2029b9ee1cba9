import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { CliError } from "../support/cli.ts";

export type PortState = "free" | "taken" | "forbidden" | "no_such_host";

/** Checks a port by briefly listening on it, which is the only reliable test. */
export async function probePort(host: string, port: number): Promise<PortState> {
  const server = createServer();
  return new Promise((resolve, reject) => {
    server.once("error", (error: NodeJS.ErrnoException) => {
      const state = portStateOf(error.code);
      if (state) resolve(state);
      else reject(error);
    });
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve("free")));
  });
}

function portStateOf(code: string | undefined): PortState | null {
  if (code === "EADDRINUSE") return "taken";
  if (code === "EACCES") return "forbidden";
  if (code === "EADDRNOTAVAIL" || code === "ENOTFOUND" || code === "EAI_AGAIN") return "no_such_host";
  return null;
}

/** The addresses that browsers try for `localhost`, in order. */
const LOCALHOST = ["::1", "127.0.0.1"];
const CONNECT_TIMEOUT_MS = 1_000;

/**
 * Whether another server accepts connections on `localhost` at this port. Listening does not always detect that,
 * because macOS lets a socket on one address share a port with a socket on all addresses.
 */
async function isLocalhostTaken(port: number): Promise<boolean> {
  const results = await Promise.all(LOCALHOST.map((host) => accepts(host, port)));
  return results.includes(true);
}

export function accepts(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: CONNECT_TIMEOUT_MS });
    const end = (isTaken: boolean) => {
      socket.destroy();
      resolve(isTaken);
    };
    socket.once("connect", () => end(true));
    socket.once("error", () => end(false));
    socket.once("timeout", () => end(false));
  });
}

export interface PortRequirement {
  readonly what: string;
  readonly host: string;
  readonly port: number;
  readonly option: string;
  readonly hostOption: string;
  /** Users open this port as `localhost`, so it must also be free there, whichever address the server binds. */
  readonly isBrowsed?: boolean;
}

export class PortInUse extends CliError {}

const PROBE_EVERY_MS = 100;

/**
 * Throws a one-line CliError, with the port and the option that changes it, if the port is unavailable. `graceMs` is
 * how long to wait for a port whose owner is known to be exiting.
 */
export async function requirePort(use: PortRequirement, graceMs: number): Promise<void> {
  for (let waitedMs = 0; ; waitedMs += PROBE_EVERY_MS) {
    const isHidden = use.isBrowsed === true && (await isLocalhostTaken(use.port));
    const state = isHidden ? "taken" : await probePort(use.host, use.port);
    if (state === "free") return;
    if (state === "taken" && waitedMs < graceMs) {
      await sleep(PROBE_EVERY_MS);
      continue;
    }
    const problem = portError(state, use);
    throw state === "taken" ? new PortInUse(problem) : new CliError(problem);
  }
}

function portError(
  state: Exclude<PortState, "free">,
  { what, host, port, option, hostOption }: PortRequirement,
): string {
  if (state === "taken") return `port ${port} (${what}) is in use; choose another with ${option}`;
  if (state === "forbidden")
    return `port ${port} (${what}) requires elevated privileges; choose another with ${option}`;
  return `${host} is not an address of this machine; choose another with ${hostOption}`;
}

/** The ports already returned. The system can assign the same port again while nothing listens on it yet. */
const returnedPorts = new Set<number>();

/**
 * Returns a free loopback port, a different one on each call. The server that will use the port may take seconds to
 * start, so this reserves it by leaving a connection in TIME_WAIT. For a minute, Linux then assigns the port only to a
 * process that asks for it by number.
 */
export async function freePort(): Promise<number> {
  const server = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  try {
    await once(connect(port, "127.0.0.1"), "close");
  } finally {
    await once(server.close(), "close");
  }
  if (returnedPorts.has(port)) return await freePort();
  returnedPorts.add(port);
  return port;
}
