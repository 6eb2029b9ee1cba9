import { blockOf, type FeatureBlock, isOfMember } from "../../../lib/business/blocks.ts";
import { describeCap } from "../../../lib/gate/refusal-text.ts";
import type { PortalUsage } from "../../../lib/server/api/portal-routes.ts";

export interface Status {
  readonly name: string;
  readonly tone: "good" | "warn" | "bad";
  /** Why requests are refused, and until when. */
  readonly notices: readonly {
    readonly tone: "warn" | "bad";
    readonly title: string;
    readonly text: string;
  }[];
}

type FormatTime = (instantMs: number) => string;

/** The customer's access status, as the hosted page shows it. */
export function statusOf(
  usage: Pick<PortalUsage, "plan" | "isPaused" | "overdue" | "features" | "seller">,
  formatTime: FormatTime,
): Status {
  const { plan, isPaused, overdue, features, seller } = usage;
  const sellerName = seller.name ?? "your provider";
  const found: (Status["notices"][number] & { name: string })[] = [];
  if (isPaused)
    found.push({
      name: "Paused",
      tone: "bad",
      title: "Your access is paused",
      text: `New requests are refused until ${sellerName} resumes it.`,
    });
  if (overdue !== null) {
    const { sinceMs, blocksAtMs, isBlocked } = overdue;
    const next = isBlocked
      ? "New requests are refused until it is paid."
      : blocksAtMs === null
        ? `Contact ${sellerName} to pay it.`
        : `Unless it is paid, new requests are refused from ${formatTime(blocksAtMs)}.`;
    const text = `It has been overdue since ${formatTime(sinceMs)}. ${next}`;
    found.push({
      name: "Payment overdue",
      tone: isBlocked ? "bad" : "warn",
      title: "An invoice is overdue",
      text,
    });
  }
  if (plan === null && features.length === 0)
    found.push({
      name: "No plan",
      tone: "bad",
      title: "You have no plan or prepaid balance",
      text: "New requests are refused until you have one.",
    });
  for (const feature of features) {
    const block = blockOf(feature);
    if (block === null) continue;
    const until = block.untilMs === null ? "your plan or balance changes" : formatTime(block.untilMs);
    found.push({
      name: block.reason === "cap" ? "Cap reached" : "Limit reached",
      tone: isOfMember(block) ? "warn" : "bad",
      title: `${feature.name}: ${reasonOf(block)}`,
      text: `${isOfMember(block) ? "Requests under this cap" : "New requests"} are refused until ${until}.`,
    });
  }
  const notices = found.toSorted((a, b) => Number(a.tone === "warn") - Number(b.tone === "warn"));
  return { name: notices[0]?.name ?? "Active", tone: notices[0]?.tone ?? "good", notices };
}

function reasonOf(block: FeatureBlock): string {
  if (block.reason === "cap") return `the cap of ${describeCap(block.cap)} is reached`;
  return block.reason === "limit"
    ? "this cycle's limit is reached"
    : "no allowance or prepaid balance is left";
}

/** "9.3M". It rounds down, so that usage never appears to have reached a limit that it has not. */
export function shortFigure(units: number): string {
  const compact = { notation: "compact", maximumSignificantDigits: 3, roundingMode: "trunc" } as const;
  return units.toLocaleString("en-US", units < 100_000 ? {} : compact);
}
