import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import { afterAll, beforeEach } from "vitest";

type Reply =
  | { readonly value: unknown }
  | { readonly errorData?: unknown; readonly errorMessage?: string }
  | { readonly status: number; readonly code: string; readonly message: string }
  | { readonly hang: true }
  | { readonly cut: true };

type Args = Record<string, unknown>;

/** Serves Convex's HTTP API with scripted replies, for failures and states that the engine cannot produce on demand. */
export async function startConvexStub() {
  const calls: { path: string; args: Args; authorization: string | undefined }[] = [];
  const replies = new Map<string, Reply[]>();
  const server = createServer((request, response) => {
    const send = (status: number, body: object) =>
      response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(body));
    void json(request).then((body) => {
      const { path, args } = body as { path: string; args: [Args] };
      calls.push({ path, args: args[0], authorization: request.headers.authorization });
      const list = replies.get(path) ?? [];
      const reply = (list.length > 1 ? list.shift() : list[0]) ?? { errorMessage: `No reply for ${path}` };
      if ("cut" in reply) request.socket.destroy();
      else if ("status" in reply) send(reply.status, { code: reply.code, message: reply.message });
      else if ("value" in reply) send(200, { status: "success", ...reply });
      else if (!("hang" in reply)) send(200, { status: "error", errorMessage: "Server Error", ...reply });
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  beforeEach(() => {
    calls.length = 0;
    replies.clear();
  });
  afterAll(() => server.close().closeAllConnections());
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    calls,
    /** Sets a function's replies in order. The last one repeats. */
    on: (path: string, ...list: Reply[]) => void replies.set(path, list),
  };
}
