import { answer, type Message } from "../../../lib/chat";
import { signIn } from "../../../lib/user";

const isMessage = (value: Partial<Message> | null): boolean =>
  (value?.role === "user" || value?.role === "assistant") && typeof value.content === "string";

export async function POST(request: Request): Promise<Response> {
  const messages: unknown = await request.json().catch(() => null);
  if (!Array.isArray(messages) || messages.length === 0 || !messages.every(isMessage))
    return new Response("Send a JSON list of messages, each with a role and text.", { status: 400 });
  return await answer(
    await signIn(),
    messages.map(({ role, content }) => ({ role, content })),
  );
}
