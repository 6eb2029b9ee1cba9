// Measures a stack from outside: each process's memory and open files, and the sizes of its data files.
import { existsSync, readdirSync, readFileSync, readlinkSync, statSync } from "node:fs";
import { join } from "node:path";
import { EMULATOR_FILE, ENGINE_FILE, SPOOL_FOLDER } from "../../backup/files.ts";
import { CliError } from "../../support/cli.ts";

const PAGE_KB_FIELD = /^VmRSS:\s+(\d+) kB/m;

/** Throws CliError where the system has no /proc. */
export function requireProcFilesystem(): void {
  if (!existsSync("/proc/self/status")) throw new CliError("the soak test requires /proc; run it on Linux");
}

/** Returns each process's resident memory in MB, and its number of open file descriptors. */
export function measureProcesses(processes: Readonly<Record<string, number>>): Record<string, number> {
  const measured: Record<string, number> = {};
  for (const [name, pid] of Object.entries(processes)) {
    const [, kb = "0"] = PAGE_KB_FIELD.exec(readFileSync(`/proc/${pid}/status`, "utf8")) ?? [];
    measured[`memory of ${name}, MB`] = Number(kb) / 1024;
    measured[`open files of ${name}`] = readdirSync(`/proc/${pid}/fd`).filter((fd) => isOpen(pid, fd)).length;
  }
  return measured;
}

/** Whether a listed descriptor is still open. Sockets count too: they come and go with the load, but can also leak. */
function isOpen(pid: number, fd: string): boolean {
  try {
    return readlinkSync(`/proc/${pid}/fd/${fd}`) !== "";
  } catch {
    return false;
  }
}

/** Returns the sizes of a data directory's databases and logs in MB, and the numbers of spool files. */
export function measureFiles(dataDir: string): Record<string, number> {
  const spool = join(dataDir, SPOOL_FOLDER);
  const names = existsSync(spool) ? readdirSync(spool) : [];
  return {
    "database, MB": megabytes(join(dataDir, ENGINE_FILE)),
    "log of the database, MB": megabytes(join(dataDir, `${ENGINE_FILE}-wal`)),
    "file of the emulator, MB": megabytes(join(dataDir, EMULATOR_FILE)),
    "log of the emulator, MB": megabytes(join(dataDir, `${EMULATOR_FILE}-wal`)),
    "spool segments": names.filter((name) => name.endsWith(".clicks")).length,
    "spool files set aside": names.filter((name) => /\.(damaged|refused)$/.test(name)).length,
  };
}

function megabytes(path: string): number {
  try {
    return statSync(path).size / 1024 ** 2;
  } catch {
    return 0;
  }
}
