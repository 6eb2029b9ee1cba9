import { headers } from "next/headers";
import { originOf } from "../../../lib/server/site.ts";

/**
 * Returns the origin at which the page was requested, such as "https://usage.example.com", so that the commands on the
 * page work without editing.
 */
export async function siteOrigin(): Promise<string> {
  return originOf(await headers(), process.env["KINDE_SITE_URL"] ?? "http://localhost:3000");
}
