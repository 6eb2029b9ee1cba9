import { ConvexProvider, type ConvexReactClient } from "convex/react";
import { type FunctionReference, getFunctionName } from "convex/server";
import { createElement, type ReactElement } from "react";
import { renderToStaticMarkup } from "react-dom/server";
import { KindePlans } from "../../../../app/components/billing/kinde-plans.tsx";
import { NeedsAttentionSummary } from "../../../../app/ops/overview/attention-line.tsx";
import { ReconciliationScreen } from "../../../../app/ops/reconciliation/reconciliation-screen.tsx";
import { ResolveReviewDialog } from "../../../../app/ops/reviews/decide-dialog.tsx";
import type { ReviewView } from "../../../../app/ops/reviews/labels.ts";
import { DEFAULT_KINDE_PLANS } from "../../../../lib/providers/kinde/plans.ts";
import type { World } from "./worlds.ts";

/* Renders the operator's screens on the backend's data, and reads them as an operator would. */

/** Renders until every query that the screen subscribes to has its result. */
async function render({ operator }: World, screen: ReactElement): Promise<string> {
  const results = new Map<string, unknown>();
  const page = KindePlans({ plans: DEFAULT_KINDE_PLANS, children: screen });
  for (;;) {
    const missing = new Map<string, () => Promise<unknown>>();
    const watchQuery = (query: FunctionReference<"query">, args: object) => {
      const path = getFunctionName(query);
      const key = JSON.stringify([path, args]);
      if (!results.has(key)) missing.set(key, () => operator.query(path, args));
      return { localQueryResult: () => results.get(key) };
    };
    const client = { watchQuery } as unknown as ConvexReactClient;
    const html = renderToStaticMarkup(createElement(ConvexProvider, { client }, page));
    if (missing.size === 0) return html;
    for (const [key, load] of missing) results.set(key, await load());
  }
}

const textOf = (html: string): string =>
  html
    .replaceAll(/<[^>]*>/g, " ")
    .replaceAll(/\s+/g, " ")
    .trim();

interface Answer {
  readonly isGreen: boolean;
  readonly text: string;
}

function answerOf(html: string): Answer {
  const [section] = /<section aria-label="[^"]*" aria-busy="false".*?<\/section>/s.exec(html)!;
  return { isGreen: section.includes("text-good"), text: textOf(section) };
}

export const readOverview = async (world: World): Promise<Answer> =>
  answerOf(await render(world, createElement(NeedsAttentionSummary)));

/** A row under "Differences". `units` is null if the row says that the difference is unknown. */
interface DifferenceRow {
  readonly agreementId: string;
  readonly units: number | null;
  readonly money: number;
}

export async function readPanel(world: World): Promise<Answer & { rows: DifferenceRow[] }> {
  const html = await render(world, createElement(ReconciliationScreen, { hasEmulator: false }));
  const [table = ""] = /aria-label="Differences".*?<\/section>/s.exec(html) ?? [];
  const rows = table
    .split('role="row"')
    .slice(2)
    .map((row) => {
      const [, stated, money = "0"] = /Difference (\S+)(?: \$(\S+))?/.exec(
        textOf(`<${row}`).replaceAll(",", ""),
      )!;
      const units = stated === "Unknown" ? null : Number(stated!.replace("−", "-"));
      return { agreementId: /<span title="([^"]*)">/.exec(row)![1]!, units, money: Number(money) };
    });
  return { ...answerOf(html), rows };
}

/** Returns the decisions that a review's dialog offers for late usage. */
export async function readDecisions(world: World, review: ReviewView): Promise<string[]> {
  const props = { review, userId: "operator", isOpen: true, onClose: () => undefined };
  const html = await render(world, createElement(ResolveReviewDialog, props));
  return html
    .split("<input")
    .flatMap(
      (choice) =>
        /value="(carry_over|write_off|accept)".*-does">(?!Unavailable|Select)/s.exec(choice)?.[1] ?? [],
    );
}
