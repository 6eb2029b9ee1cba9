// How a command finds a running server and its operator key.
import { lockOwner } from "../../lib/shared/file-lock.ts";
import { lockPathOf } from "../stack/data-dir.ts";
import { readOperatorKey } from "./api-client.ts";
import { CliError, parseUrl } from "./cli.ts";

const DEFAULT_URL = "http://localhost:3000";

export const SERVER_OPTIONS = {
  url: {
    type: "url",
    help: `server URL (default HOLDFAST_URL, the server on --data-dir, or ${DEFAULT_URL})`,
  },
  "data-dir": {
    type: "string",
    help: "the server's data directory, with its operator key (default .holdfast)",
  },
} as const;

export function serverUrl({ url, "data-dir": dataDir }: { url?: string; "data-dir"?: string }): string {
  if (url !== undefined) return url;
  const { HOLDFAST_URL, HOLDFAST_OPERATOR_KEY } = process.env;
  if (HOLDFAST_URL) return parseUrl("HOLDFAST_URL", HOLDFAST_URL);
  // Use the default URL when the key comes from the environment, because that key may not belong to the server that
  // runs in the current directory.
  if (dataDir === undefined && HOLDFAST_OPERATOR_KEY?.trim()) return DEFAULT_URL;
  return localServerUrl(dataDir ?? ".holdfast");
}

/**
 * Returns the URL of the server that currently locks the data directory. The port changes when a new server takes over
 * with `--handover`.
 */
export function localServerUrl(dataDir: string): string {
  const url = lockOwner(lockPathOf(dataDir))?.note["webUrl"];
  return typeof url === "string" ? url : DEFAULT_URL;
}

/**
 * Returns the default data directory that has a running server, of `npm start` or of the demo. If both have one, the
 * port of `url` decides. Commands such as `push` and `restore` do not use this, because they overwrite data.
 */
export function runningDataDir(url: string | undefined): string {
  const isTarget = (dataDir: string): boolean => {
    const webUrl = lockOwner(lockPathOf(dataDir))?.note["webUrl"];
    return typeof webUrl === "string" && (url === undefined || new URL(url).port === new URL(webUrl).port);
  };
  return [".holdfast", ".holdfast-demo"].find(isTarget) ?? ".holdfast";
}

export function operatorKey(dataDir: string | undefined): string {
  const given = dataDir === undefined ? process.env["HOLDFAST_OPERATOR_KEY"]?.trim() : undefined;
  if (given && !/^[!-~]+$/.test(given))
    throw new CliError("HOLDFAST_OPERATOR_KEY has spaces or other characters that no key has");
  return readOperatorKey({
    operatorKey: given || undefined,
    dataDir: dataDir ?? ".holdfast",
    otherwise: "set HOLDFAST_OPERATOR_KEY or pass --data-dir",
  });
}
