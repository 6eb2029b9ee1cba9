import type { AuthConfig } from "convex/server";
import { normalizeOrigin } from "../lib/kinde/settings";

/** Who may sign in: users of the Kinde tenant (or the emulator), by access tokens for the audience `convex`. */
export default {
  providers: [{ domain: normalizeOrigin(process.env.KINDE_ISSUER_URL ?? ""), applicationID: "convex" }],
} satisfies AuthConfig;
