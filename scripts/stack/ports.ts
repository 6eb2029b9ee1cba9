import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { CliError } from "../support/cli.mjs";

export type PortState = "free" | "taken" | "forbidden" | "no_such_host";

/** Tries to listen and lets go again: the only test of a port that tells the truth. */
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

/** Where browsers look for `localhost`, the first one first. */
const LOCALHOST = ["::1", "127.0.0.1"];
const CONNECT_TIMEOUT_MS = 1_000;

/** Whether a browser that asks `localhost` reaches somebody. Listening may work beside them: macOS lets one address join all. */
async function isLocalhostTaken(port: number): Promise<boolean> {
  const answers = await Promise.all(LOCALHOST.map((host) => accepts(host, port)));
  return answers.includes(true);
}

function accepts(host: string, port: number): Promise<boolean> {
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

export interface PortUse {
  readonly what: string;
  readonly host: string;
  readonly port: number;
  readonly option: string;
  readonly hostOption: string;
  /** People are sent to `localhost`, whatever address of this machine is bound. */
  readonly isBrowsed?: boolean;
}

export class PortInUse extends CliError {}

const PROBE_EVERY_MS = 100;

/**
 * Throws CliError, one line that names the port and the option to change it, when the port cannot be had.
 * `graceMs`: how long to wait for a port whose owner is known to be ending.
 */
export async function requirePort(use: PortUse, graceMs: number): Promise<void> {
  for (let waitedMs = 0; ; waitedMs += PROBE_EVERY_MS) {
    const isHidden = use.isBrowsed === true && (await isLocalhostTaken(use.port));
    const state = isHidden ? "taken" : await probePort(use.host, use.port);
    if (state === "free") return;
    if (state === "taken" && waitedMs < graceMs) {
      await sleep(PROBE_EVERY_MS);
      continue;
    }
    const fault = portFault(state, use);
    throw state === "taken" ? new PortInUse(fault) : new CliError(fault);
  }
}

function portFault(
  state: Exclude<PortState, "free">,
  { what, host, port, option, hostOption }: PortUse,
): string {
  if (state === "taken") return `port ${port} (${what}) is in use; choose another with ${option}`;
  if (state === "forbidden")
    return `port ${port} (${what}) requires elevated privileges; choose another with ${option}`;
  return `${host} is not an address of this machine; choose another with ${hostOption}`;
}

/** The system may name a port again that it named a moment ago, when nobody listens on that yet. */
const named = new Set<number>();

/**
 * A loopback port that nothing listens on, another one each time. Its server may take seconds to start, so a closed
 * connection leaves the port in TIME_WAIT: for a minute, Linux gives it only to a process that asks for its number.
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
  if (named.has(port)) return await freePort();
  named.add(port);
  return port;
}
