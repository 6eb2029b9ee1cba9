// Pushes the plans to a running demo, and saves its address, its service key and its model's address in .env.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { Holdfast } from "@holdfast/sdk";
import { pushPlans } from "./push-plans.ts";

const { HOLDFAST_URL = "http://localhost:3000", DEMO_DIR = ".holdfast-demo", PORT = "3100" } = process.env;
const HEADER = "# Written by npm run demo. Put your own settings in .env.local.\n";

function readKey(name: string): string {
  const path = resolve(DEMO_DIR, name);
  if (!existsSync(path))
    throw new Error(`${path} is missing. Start the demo, and set DEMO_DIR to its data directory.`);
  return readFileSync(path, "utf8").trim();
}

if (existsSync(".env") && !readFileSync(".env", "utf8").startsWith(HEADER))
  throw new Error("This would replace your .env. Move its settings to .env.local first.");
await pushPlans(HOLDFAST_URL, readKey("operator-key"));
const operator = new Holdfast({ baseUrl: HOLDFAST_URL, apiKey: readKey("operator-key") });
await operator.call("updateHostedPage", { returnUrl: `http://localhost:${PORT}` });
const model = (await operator.call("listModels", {})).models.find(({ name }) => name === "demo-chat");
if (model === undefined) throw new Error("The demo has no model named demo-chat. Restart it.");
const settings = `HOLDFAST_URL=${HOLDFAST_URL}\nHOLDFAST_API_KEY=${readKey("service-key")}\nCHAT_MODEL_URL=${model.baseUrl}\n`;
writeFileSync(".env", HEADER + settings, { mode: 0o600 });
