import { billsOrganizations } from "../rules/accounts/owner.ts";
import { normalizeOrigin } from "../providers/kinde/settings.ts";

type Environment = Readonly<Record<string, string | undefined>>;

/** What the web server and the deployment have to be told alike, for the doctor to compare. */
export interface SharedSettings {
  readonly issuerUrl: string;
  /** The address that codes of short links are put behind. */
  readonly shortUrl: string;
  /** Of the machine application's id, secret and audience: the secret itself is shown to nobody. */
  readonly machineHash: string;
  readonly customerType: string;
}

export async function sharedSettings(env: Environment): Promise<SharedSettings> {
  const read = (variable: string) => env[variable] ?? "";
  const issuerUrl = normalizeOrigin(read("KINDE_ISSUER_URL"));
  const audience = read("KINDE_API_AUDIENCE") || `${issuerUrl}/api`;
  const machine = JSON.stringify([read("KINDE_M2M_CLIENT_ID"), read("KINDE_M2M_CLIENT_SECRET"), audience]);
  // Convex functions have this digest alone.
  const digest = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(machine));
  const machineHash = Array.from(new Uint8Array(digest), (byte) => byte.toString(16).padStart(2, "0")).join(
    "",
  );
  return {
    issuerUrl,
    shortUrl: read("HOLDFAST_SHORT_URL") || normalizeOrigin(read("KINDE_SITE_URL")),
    machineHash,
    customerType: billsOrganizations(env) ? "organization" : "user",
  };
}
