// `npm run bench:pages`: the CPU time that an anonymous request takes from the thread that also serves the gateway.
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CliError, runCommand } from "../support/cli.mjs";
import { ROOT } from "../support/root.ts";
import { startTempStack } from "../support/temp/stack.ts";

const OPTIONS = {
  rounds: { type: "integer", minimum: 1, maximum: 100, default: 7, help: "measured requests per path" },
} as const;
const WARM_UP_ROUNDS = 3;
const SEARCHES = [
  "limit",
  "the con res pro and for sta zzz",
  "a b c d e f g h i l m n o p r s t u w zz",
  "s ".repeat(50),
  "reconciliation".repeat(7),
];
const GUIDES = readdirSync(join(ROOT, "docs")).filter((file) => file.endsWith(".md"));
const PATHS = [
  ..."/ /docs /docs/api /docs/errors /docs/sdk.md /docs/missing /not/found /missing /llms.txt".split(" "),
  ..."/ops/sign-in /billing/usage /api/health /api/v1/openapi.json".split(" "),
  ...GUIDES.map((file) => `/docs/${file.slice(0, -".md".length)}`),
  ...SEARCHES.map((q) => `/docs/search?${new URLSearchParams({ q })}`),
];

const readProc = (pid: number | string, file: string): string =>
  readFileSync(`/proc/${pid}/task/${pid}/${file}`, "utf8");

await runCommand(
  "bench:pages",
  "npm run bench:pages: measures the CPU time of public pages.",
  OPTIONS,
  async ({ rounds }) => {
    if (process.platform !== "linux") throw new CliError("this benchmark reads /proc, so it needs Linux");
    const dataDir = mkdtempSync(join(tmpdir(), "holdfast-pages-"));
    const stack = await startTempStack(dataDir, {
      more: ["--standalone"],
      env: { HOLDFAST_TRUSTED_PROXIES: "1" },
    });
    try {
      const children = readProc(stack.pid, "children").trim().split(" ");
      const web = children.find((pid) => readProc(pid, "cmdline").includes("--hostname"))!;
      const cpuMs = (): number => Number.parseInt(readProc(web, "schedstat"), 10) / 1e6;
      const samples = PATHS.map((): number[] => []);
      for (let round = -WARM_UP_ROUNDS; round < rounds; round++) {
        for (const [index, path] of PATHS.entries()) {
          const url = new URL(path, stack.url.replace("127.0.0.1", "localhost"));
          // A new query defeats any cache by URL. The API would refuse it.
          if (!path.startsWith("/api/")) url.searchParams.set("round", String(round));
          const beforeMs = cpuMs();
          // One client per path stays within the rate limits.
          const response = await fetch(url, { headers: { "x-forwarded-for": `192.0.2.${index}` } });
          const { byteLength } = await response.arrayBuffer();
          if (round >= 0) samples[index]!.push(cpuMs() - beforeMs);
          if (round < rounds - 1) continue;
          const medianMs = samples[index]!.toSorted((a, b) => a - b)[rounds >> 1]!;
          console.log(
            `${medianMs.toFixed(0)} ms\t${Math.ceil(byteLength / 1000)} KB\t${response.status} ${path}`,
          );
        }
      }
      return 0;
    } finally {
      await stack.stop();
      rmSync(dataDir, { recursive: true });
    }
  },
);
