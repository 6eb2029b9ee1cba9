import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { rounded } from "../support/statistics.mjs";

/** The most resident memory that the process had, where the system tells; else what it has now. */
export function memoryMb(pid: number): number {
  const status = `/proc/${pid}/status`;
  const peak = existsSync(status) ? /VmHWM:\s+(\d+) kB/.exec(readFileSync(status, "utf8"))?.[1] : undefined;
  const kilobytes = peak ?? execFileSync("ps", ["-o", "rss=", "-p", String(pid)], { encoding: "utf8" });
  return rounded(Number(kilobytes) / 1024);
}
