// The other processes of bench:gateway. `model PORT` answers chat completions at once; `relay PORT UPSTREAM` only pipes
// bytes; `portkey PORT FILE` runs Portkey's gateway. All listen on loopback.
import { Agent, createServer, request, type RequestListener } from "node:http";
import { Server } from "node:net";
import { text } from "node:stream/consumers";
import { pathToFileURL } from "node:url";

const [kind, port, target = ""] = process.argv.slice(2);
const USAGE = { prompt_tokens: 20, completion_tokens: 10, total_tokens: 30 };
const HEAD = { id: "chatcmpl-1", created: 1, model: "bench" };
const ANSWER = JSON.stringify({
  ...HEAD,
  object: "chat.completion",
  choices: [
    { index: 0, message: { role: "assistant", content: "A tower with a lamp." }, finish_reason: "stop" },
  ],
  usage: USAGE,
});
const event = (fields: object): string =>
  `data: ${JSON.stringify({ ...HEAD, object: "chat.completion.chunk", ...fields })}\n\n`;
const TOKEN = event({ choices: [{ index: 0, delta: { content: "lamp " } }] });
const END = `${event({ choices: [], usage: USAGE })}data: [DONE]\n\n`;

/** A request with `endless` streams a token a second until its client leaves. */
const model: RequestListener = (incoming, outgoing) => {
  void text(incoming).then((body) => {
    const { stream, endless } = JSON.parse(body) as { stream?: true; endless?: true };
    if (!stream) return outgoing.setHeader("content-type", "application/json").end(ANSWER);
    outgoing.setHeader("content-type", "text/event-stream").write(TOKEN);
    if (!endless) return outgoing.end(END);
    const timer = setInterval(() => outgoing.write(TOKEN), 1_000);
    return outgoing.on("close", () => clearInterval(timer));
  });
};

const agent = new Agent({ keepAlive: true });
const relay: RequestListener = (incoming, outgoing) => {
  const { method, headers } = incoming;
  const upstream = request(target + incoming.url, { method, headers, agent }, (response) =>
    response.pipe(outgoing.writeHead(response.statusCode ?? 502, response.headers)),
  );
  incoming.pipe(upstream.on("error", () => outgoing.destroy()));
};

if (kind === "portkey") {
  // It has no option for the address, and would be an open relay on every interface.
  const listen = Reflect.get(Server.prototype, "listen") as (this: Server, ...args: unknown[]) => Server;
  Server.prototype.listen = function (this: Server, ...args: unknown[]) {
    return listen.call(this, Number(port), "127.0.0.1", ...args.filter((arg) => typeof arg === "function"));
  };
  process.argv.push(`--port=${port}`, "--headless");
  await import(pathToFileURL(target).href);
} else {
  createServer({ keepAliveTimeout: 65_000 }, kind === "model" ? model : relay).listen(
    Number(port),
    "127.0.0.1",
  );
}
