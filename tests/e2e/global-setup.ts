import { execFileSync } from "node:child_process";
import { ROOT } from "../../scripts/support/root.ts";

/** Builds once, before the workers start their stacks from the shared `.next`. */
export default function globalSetup(): void {
  execFileSync(process.execPath, ["scripts/build.ts", "--if-needed"], {
    cwd: ROOT,
    stdio: "inherit",
  });
}
