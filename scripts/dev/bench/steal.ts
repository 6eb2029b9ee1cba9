// CPU steal is the time that a virtual machine's host gave to other guests. Only Linux reports it.
import { existsSync, readFileSync } from "node:fs";
import { rounded } from "../../support/statistics.ts";

const STAT_FILE = "/proc/stat";
/**
 * A benchmark round counts as disturbed when CPU steal time reaches this percentage. A stall of just 1% of a round can
 * determine that round's p99 latency.
 */
const DISTURBED_PERCENT = 1;

function readTicks(): { steal: number; total: number } {
  // Steal is the eighth column. The guest columns after it are already included in the first two.
  const ticks = readFileSync(STAT_FILE, "utf8").split(/\s+/, 9).slice(1).map(Number);
  return { steal: ticks[7]!, total: ticks.reduce((sum, each) => sum + each) };
}

export class CpuStealLog {
  private readonly percents = new Map<string, number[]>();

  /** Runs one round of the measurement `name`, and records the CPU steal during it. */
  async round<T>(name: string, work: () => Promise<T>): Promise<T> {
    if (!existsSync(STAT_FILE)) return await work();
    const before = readTicks();
    const result = await work();
    const after = readTicks();
    const percent = (100 * (after.steal - before.steal)) / Math.max(1, after.total - before.total);
    this.percents.set(name, [...(this.percents.get(name) ?? []), rounded(percent, 1)]);
    return result;
  }

  figures(): object {
    const all = [...this.percents.values()].flat();
    if (all.length === 0) return {};
    const isDisturbed = (percent: number): boolean => percent > DISTURBED_PERCENT;
    const rows = [...this.percents].map(([name, percents]) => [
      name,
      percents.map((percent) => `${percent}${isDisturbed(percent) ? " (disturbed)" : ""}`).join(", "),
    ]);
    return {
      "CPU steal by round, %": Object.fromEntries(rows),
      "disturbed rounds": `${all.filter(isDisturbed).length} of ${all.length}`,
    };
  }
}
