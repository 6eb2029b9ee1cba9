import { afterEach, expect, test, vi } from "vitest";
import { exchange } from "../../../../../lib/providers/kinde/http.ts";

afterEach(() => vi.unstubAllGlobals());

/**
 * Timers as Convex's runtime has them: a cleared one frees its id and runs on, and when it ends it acts for whoever has the
 * id by then. The runtime draws ids at random; here the first free one is taken.
 */
function useConvexTimers(): void {
  const realSetTimeout = globalThis.setTimeout;
  const active = new Set<number>();
  vi.stubGlobal("setTimeout", (handler: () => void, ms: number): number => {
    let id = 1;
    while (active.has(id)) id += 1;
    active.add(id);
    realSetTimeout(() => {
      if (!active.has(id)) return;
      handler();
      active.delete(id);
    }, ms);
    return id;
  });
  vi.stubGlobal("clearTimeout", (id: number) => active.delete(id));
}

test("a wait after a request ends, also where the id of its timer was given out before", async () => {
  useConvexTimers();
  const url = new URL("https://example.kinde.com/");
  const answer = await exchange(async () => Response.json({}), { url, method: "GET", headers: {} }, 20);
  expect(answer).toMatchObject({ kind: "answered", status: 200 });
  await new Promise<void>((resolve) => {
    setTimeout(resolve, 40);
  });
}, 2_000);
