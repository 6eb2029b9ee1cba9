// A child process that streams one gated model call, so that a test can kill the caller in mid-stream.
import * as ai from "ai";
import { Holdfast } from "../../../lib/sdk/index.ts";
import { gatedRequest } from "./gated-model.ts";

const { modelUrl, baseUrl, apiKey, customer } = JSON.parse(process.argv[2] ?? "");
const request = gatedRequest(modelUrl, {
  client: new Holdfast({ baseUrl, apiKey }),
  customer,
});
await ai.streamText(request).consumeStream();
