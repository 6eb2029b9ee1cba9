import { useConvex } from "convex/react";
import { useEffect, useState } from "react";
import { api } from "../../../convex/_generated/api";

export interface ClickCount {
  readonly units: number;
  /** The period that was counted. It starts after the archived days, and ends when the count began at the latest. */
  readonly fromMs: number;
  readonly toMs: number;
  readonly isDone: boolean;
}

/** Counts a link's refundable clicks page by page. It does not subscribe, so the count stays what will be refunded. */
export function useClickCount(
  linkId: string,
  fromMs: number | undefined,
  toMs: number | undefined,
): ClickCount | "failed" | undefined {
  const client = useConvex();
  const wanted = `${linkId} ${fromMs} ${toMs}`;
  const [loaded, setLoaded] = useState<{ of: string; count: ClickCount | "failed" }>();
  useEffect(() => {
    const stop = new AbortController();
    const show = (count: ClickCount | "failed"): void => {
      if (!stop.signal.aborted) setLoaded({ of: wanted, count });
    };
    async function countAll(): Promise<void> {
      const request = { linkId, fromMs, toMs, afterMs: Date.now() };
      let page = await client.query(api.clickRefunds.count, request);
      const period = { fromMs: page.fromMs, toMs: page.toMs };
      for (let { units } = page; !stop.signal.aborted; units += page.units) {
        show({ ...period, units, isDone: page.next === null });
        if (page.next === null) return;
        page = await client.query(api.clickRefunds.count, { ...request, ...period, position: page.next });
      }
    }
    countAll().catch(() => show("failed"));
    return () => stop.abort();
  }, [client, linkId, fromMs, toMs, wanted]);
  return loaded?.of === wanted ? loaded.count : undefined;
}
