import { execFileSync } from "node:child_process";
import { ROOT } from "./root.ts";

const CHANGED = " with changes";

/** What the tools write down is no part of what they ran: a second `--save` ran the same code as the first. */
const RESULTS = ["scripts/*/results.json", "scripts/*/RESULTS.md", "app/(site)/figures.json"];

/** The commit of this tree, and whether anything but saved results was changed since. */
export function commitName(root: string = ROOT): string {
  try {
    const others = RESULTS.map((path) => `:(top,exclude,glob)${path}`);
    const changes = git(root, "status", "--porcelain", "-uno", "--", ":(top)", ...others);
    return `${git(root, "rev-parse", "--short", "HEAD")}${changes === "" ? "" : CHANGED}`;
  } catch {
    return "unknown";
  }
}

function git(cwd: string, ...args: readonly string[]): string {
  return execFileSync("git", args, { cwd, encoding: "utf8", stdio: ["ignore", "pipe", "ignore"] }).trim();
}
