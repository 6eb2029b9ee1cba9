// Runs the command that follows `holdfast`, and loads only that command's code.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "./support/root.ts";

const COMMANDS = [
  { name: "start", run: () => import("./start.ts"), help: "run Holdfast with its data in ./.holdfast" },
  {
    name: "doctor",
    run: () => import("./doctor.ts"),
    help: "check the configuration, Kinde, Convex and Stripe",
  },
  {
    name: "env",
    run: () => import("./env.ts"),
    help: "write the variables for Convex and a host such as Vercel",
  },
  { name: "push", run: () => import("./push.ts"), help: "apply a file of features, plans and models" },
  { name: "stripe-sync", run: () => import("./stripe-sync.ts"), help: "create the plans' prices in Stripe" },
  {
    name: "backup",
    run: () => import("./backup.ts"),
    help: "back up the data, even while Holdfast is running",
  },
  { name: "restore", run: () => import("./restore.ts"), help: "restore a backup or a replica" },
  {
    name: "archive",
    run: () => import("./archive.ts"),
    help: "move old entries and jobs from the database to files",
  },
  { name: "export", run: () => import("./export.ts"), help: "write a snapshot for npx convex import" },
  {
    name: "load",
    run: () => import("./load.ts"),
    help: "send jobs or clicks to a running server and verify the totals",
  },
  { name: "lab", run: () => import("./lab.ts"), help: "compare a plain limit check with holds" },
  {
    name: "stripe-sandbox",
    run: () => import("./stripe-sandbox.ts"),
    help: "test assumptions about Stripe in your sandbox",
  },
  {
    name: "kinde-sandbox",
    run: () => import("./kinde-sandbox.ts"),
    help: "test assumptions about Kinde on a test customer",
  },
];

const HELP = `Usage: holdfast <command> [options]

${COMMANDS.map(({ name, help }) => `  ${name.padEnd(16)}${help}`).join("\n")}

holdfast <command> --help lists its options. holdfast --version prints the version.`;

const [word = "--help"] = process.argv.splice(2, 1);
const command = COMMANDS.find(({ name }) => name === word);

if (command !== undefined) {
  await command.run();
} else if (["--version", "-v"].includes(word)) {
  console.log(JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")).version);
} else if (["--help", "-h", "help"].includes(word)) {
  console.log(HELP);
} else {
  console.error(`holdfast: unknown command "${word}" (see --help)`);
  process.exitCode = 2;
}
