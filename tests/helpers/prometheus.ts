import { spawnSync } from "node:child_process";

/** CI installs promtool, so there a missing one fails instead of skipping. */
export const hasPromtool = Boolean(process.env["CI"]) || spawnSync("promtool", ["--version"]).status === 0;

/** The samples of a scrape, by name and labels. */
export function samplesOf(text: string): Record<string, number> {
  const lines = text.split("\n").filter((line) => line.startsWith("holdfast_"));
  return Object.fromEntries(lines.map((line) => [line.split(" ")[0], Number(line.split(" ")[1])]));
}
