// Pushes the plans to a running demo, and saves its address and service key in .env.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { pushPlans } from "./push-plans";

const { HOLDFAST_URL = "http://localhost:3000", DEMO_DIR = ".holdfast-demo" } = process.env;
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
writeFileSync(".env", `${HEADER}HOLDFAST_URL=${HOLDFAST_URL}\nHOLDFAST_API_KEY=${readKey("service-key")}\n`, {
  mode: 0o600,
});
