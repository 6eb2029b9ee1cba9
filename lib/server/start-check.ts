import { inboxFaults } from "../providers/kinde/inbox/environment.ts";
import { type SettingsFault, webFaults } from "../providers/kinde/environment.ts";
import { isStandalone } from "./site.ts";
import { serverFaults } from "./web-environment.ts";

/** Every invalid variable in the environment of a web process. The supervisor checks the same list before it starts one. */
export function webProcessFaults(env: Readonly<Record<string, string | undefined>>): SettingsFault[] {
  const hasSignIn = !isStandalone(env) && env["HOLDFAST_API_ONLY"] !== "1";
  return [...(hasSignIn ? webFaults(env) : []), ...serverFaults(env), ...inboxFaults(env)];
}

/** Exits with one line, instead of letting an invalid setting fail requests or cause a redirect loop later. */
export function endOnFaultySettings(host: Pick<NodeJS.Process, "env" | "stderr" | "exit">): void {
  const faults = webProcessFaults(host.env);
  if (faults.length === 0) return;
  host.stderr.write(`holdfast: ${faults.map(({ message }) => message).join("; ")}\n`);
  host.exit(1);
}
