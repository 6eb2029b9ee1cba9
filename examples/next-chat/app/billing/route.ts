import { HoldfastError } from "@holdfast/sdk";
import { billingPageOf } from "../../lib/billing";
import { signIn } from "../../lib/user";

/** Links to the hosted page expire, so each visit gets a new one. */
export async function GET(): Promise<Response> {
  try {
    return new Response(null, { status: 307, headers: { location: await billingPageOf(await signIn()) } });
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    process.stderr.write(`The billing page failed: ${String(error)}\n`);
    return new Response("Billing is unavailable right now. Try again in a minute.", { status: 503 });
  }
}
