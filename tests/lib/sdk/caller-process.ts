// Streams one gated model call, for a test to kill.
import { Holdfast } from "../../../lib/sdk/index.ts";
import { gatedModel } from "./gated-model.ts";

const { version, modelUrl, baseUrl, apiKey, customer } = JSON.parse(process.argv[2] ?? "");
const { ai, request } = gatedModel(version, modelUrl, {
  client: new Holdfast({ baseUrl, apiKey }),
  customer,
});
await ai.streamText(request).consumeStream();
