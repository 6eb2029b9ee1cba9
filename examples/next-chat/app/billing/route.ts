import { redirect } from "next/navigation";
import { billingPageOf } from "../../lib/billing";
import { signIn } from "../../lib/user";

/** Links to the hosted page expire, so each visit gets a new one. */
export async function GET(): Promise<never> {
  redirect(await billingPageOf(await signIn()));
}
