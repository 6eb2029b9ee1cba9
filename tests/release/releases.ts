import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";

import surface from "./45faa5c5-surface.json" with { type: "json" };

interface Release {
  /** Names the release's files in this folder. */
  readonly commit: string;
  /** Add it when the version is raised. Until then, the packages still have this release's version. */
  readonly version?: string;
}

/** The releases whose data and scheduled functions must still open. */
export const RELEASES: readonly Release[] = [
  { commit: "89bf7d2", version: "0.1.0" },
  { commit: "dd609f6e", version: "0.1.0" },
  { commit: "99a81782", version: "0.2.0" },
  { commit: "5cf0195e", version: "0.3.0" },
  { commit: "6b028155", version: "0.3.0" },
  { commit: "ff699ed6", version: "0.4.0" },
  { commit: "ab7ad5e3", version: "0.4.0" },
  { commit: "148021f2", version: "0.5.0" },
  { commit: "f5b9140a", version: "0.6.0" },
  { commit: "b35cf7bc", version: "0.7.0" },
  { commit: "8d27c030", version: "0.8.0" },
  { commit: "598e9478", version: "0.9.0" },
  { commit: "83277f86", version: "0.10.0" },
  { commit: "45faa5c5", version: "0.11.0" },
];

/** Lists of names, which are separated by spaces. */
type Lists = Readonly<Record<string, string>>;

interface Surface {
  /** The kind and argument names of each Convex function that the web server or a command calls, by path. */
  readonly serverFunctions: Lists;
  readonly operations: readonly string[];
  readonly fields: Lists;
  readonly errorCodes: Readonly<Record<string, number>>;
  /** The npm scripts that the manual shows. */
  readonly commands: readonly string[];
  readonly subcommands: readonly string[];
  readonly flags: Lists;
  readonly variables: readonly string[];
  readonly sdkExports: Lists;
  /** The methods of the SDK's client, such as `customers.upsert`. */
  readonly sdkMethods: readonly string[];
  /** The type and labels of each Prometheus metric. */
  readonly metrics: Lists;
  /** The fields of each webhook's body, by event type. */
  readonly webhooks: Lists;
}

/** The names that programs written for 0.11.0 rely on. */
export const SURFACE: Surface = surface;

export const findRemovedNames = (released: readonly string[], current: readonly string[]): string[] =>
  released.filter((name) => !current.includes(name));

/** Unpacks an archive from this folder into a temporary folder that lasts until the test ends, and returns its path. */
export function unpack(archive: string): string {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-release-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  execFileSync("tar", ["-xzf", join(import.meta.dirname, archive), "-C", folder]);
  return folder;
}

/** The path of every value in an object. The items of a list share the list's path. */
export function pathsOf(value: unknown, path = ""): string[] {
  if (Array.isArray(value)) return [...new Set(value.flatMap((item) => pathsOf(item, path)))];
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([key, child]) => [path + key, ...pathsOf(child, `${path}${key}.`)]);
}
