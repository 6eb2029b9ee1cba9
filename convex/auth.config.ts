import type { AuthConfig } from "convex/server";
import { normalizeOrigin } from "../lib/kinde/settings";

/** Empty when there is no sign-in provider (`--api-only`). */
const domain = normalizeOrigin(process.env.KINDE_ISSUER_URL ?? "");

/** Who may sign in: users of the Kinde tenant (or the emulator), by access tokens for the audience `convex`. */
export default {
  providers: domain === "" ? [] : [{ domain, applicationID: "convex" }],
} satisfies AuthConfig;
