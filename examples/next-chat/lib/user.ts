// Replace this with real sign-in before you deploy: here, anyone can clear the cookie to get new free tokens.
import { cookies } from "next/headers";
import { signUp } from "./billing";

const COOKIE = "chat_user";

export async function currentUser(): Promise<string | undefined> {
  const id = (await cookies()).get(COOKIE)?.value;
  // The pattern keeps a forged cookie from naming the customers of another app.
  if (id === undefined || !/^chat_[\da-f-]{36}$/.test(id)) return undefined;
  await signUp(id);
  return id;
}

export async function signIn(): Promise<string> {
  const known = await currentUser();
  if (known !== undefined) return known;
  const id = `chat_${crypto.randomUUID()}`;
  await signUp(id);
  (await cookies()).set(COOKIE, id, { httpOnly: true, sameSite: "lax" });
  return id;
}
