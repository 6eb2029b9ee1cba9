import { vi } from "vitest";
import { hashApiKey } from "../../lib/server/auth/api-keys.ts";
import { SERVER_SECRET, type StoredRow } from "./backend.ts";
import type { LocalBackend } from "./local-backend.ts";
import { PRODUCT_OPERATOR_KEY } from "./product.ts";

const MODULES: Record<string, string> = { add: "customerList", removeOverride: "customerUsage" };

/** Returns helpers that call the functions behind the dashboard's screens. */
export function dashboardHelpers(backend: LocalBackend) {
  const keys = { serverSecret: SERVER_SECRET, keyHash: hashApiKey(PRODUCT_OPERATOR_KEY) };
  // oxlint-disable-next-line typescript/no-explicit-any -- tests assert the shapes
  const query = (path: string, args: object = {}) => backend.query<any>(path, { ...keys, ...args });
  /** A plan's edit starts its sweep from a scheduled function, which an immediate run of the rollup can overtake. */
  const sweepsStarted = () =>
    vi.waitUntil(
      async () =>
        (
          await backend.readAll<StoredRow & { name: string; state: { kind: string } }>("_scheduled_functions")
        ).every(({ name, state }) => !name.endsWith(":sweepPlan") || state.kind === "success"),
      { timeout: 20_000, interval: 5 },
    );
  const refresh = () => sweepsStarted().then(() => backend.action("rollups:refresh", keys));
  return {
    keys,
    query,
    sweepsStarted,
    refresh,
    change: (name: string, args: object) =>
      // oxlint-disable-next-line typescript/no-explicit-any -- as above
      backend.mutation<any>(`dashboard/${MODULES[name] ?? "customerCredits"}:${name}`, { ...keys, ...args }),
    /** Saves the hosted page's settings. */
    sell: (page: object) =>
      backend.mutation("hosted/settings:put", {
        ...keys,
        name: null,
        logo: null,
        returnUrl: null,
        plans: [],
        packs: [],
        ...page,
      }),
    list: (args: object = {}) => query("dashboard/customerList:list", { cursor: null, ...args }),
    /** Refreshes the overview and returns it. */
    overview: async () => {
      await refresh();
      return await query("dashboard/overview:business");
    },
  };
}
