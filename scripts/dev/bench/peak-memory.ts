import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { rounded } from "../../support/statistics.ts";

/** Returns a process's peak resident memory if the system reports it, and otherwise its current resident memory. */
export function memoryMb(pid: number): number {
  const status = `/proc/${pid}/status`;
  const peak = existsSync(status) ? /VmHWM:\s+(\d+) kB/.exec(readFileSync(status, "utf8"))?.[1] : undefined;
  const kilobytes = peak ?? execFileSync("ps", ["-o", "rss=", "-p", String(pid)], { encoding: "utf8" });
  return rounded(Number(kilobytes) / 1024);
}

interface RunningProcess {
  readonly pid: number;
  readonly parentPid: number;
  readonly command: string;
}

/** A process and all its descendants. */
export function processTree(rootPid: number): RunningProcess[] {
  const listing = execFileSync("ps", ["-A", "-ww", "-o", "pid=,ppid=,args="], { encoding: "utf8" });
  const all = [...listing.matchAll(/^ *(\d+) +(\d+) +(.*)$/gm)].map(([, pid, parent, command]) => ({
    pid: Number(pid),
    parentPid: Number(parent),
    command: command!,
  }));
  const tree = all.filter(({ pid }) => pid === rootPid);
  for (const { pid } of tree) tree.push(...all.filter(({ parentPid }) => parentPid === pid));
  return tree;
}

/**
 * The memory of a process and its descendants, or NaN outside Linux. Proportional memory divides each shared page among
 * its users, and private memory omits it. A sum of resident sizes would count Node's binary once for each process.
 */
export function treeMemory(rootPid: number): Record<"proportional MB" | "private MB", number> {
  const pids = process.platform === "linux" ? processTree(rootPid).map(({ pid }) => pid) : [];
  const text = pids.map((pid) => readFileSync(`/proc/${pid}/smaps_rollup`, "utf8")).join("");
  const sumMb = (field: RegExp): number =>
    [...text.matchAll(field)].reduce((sum, [, kilobytes]) => sum + Number(kilobytes) / 1024, 0) || Number.NaN;
  return { "proportional MB": sumMb(/^Pss: +(\d+)/gm), "private MB": sumMb(/^Private_\w+: +(\d+)/gm) };
}

/** The CPU time of a process and its running descendants so far. Only Linux reports it precisely enough; elsewhere NaN. */
export function treeCpuMs(rootPid: number): number {
  if (process.platform !== "linux") return Number.NaN;
  return processTree(rootPid).reduce((sum, { pid }) => {
    const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1)!.split(" ");
    // User and system time, in ticks of 10 ms.
    return sum + 10 * (Number(fields[11]) + Number(fields[12]));
  }, 0);
}
