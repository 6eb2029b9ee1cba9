// `npm run stripe-sync`: asks a running server to create its plans' products, meters and prices in Stripe.
import type { PriceMoveResultPage, SyncResult } from "../lib/server/api/subscriptions/stripe-sync-routes.ts";
import { SUBSCRIBERS_COUNTED_MAX } from "../lib/providers/stripe/subscriptions.ts";
import { createApiClient, callOrThrow } from "./support/api-client.ts";
import { runCommand, usageError } from "./support/cli.ts";
import { operatorKey, SERVER_OPTIONS, serverUrl } from "./support/server-options.ts";

const OPTIONS = {
  "dry-run": { type: "boolean", help: "show the differences, but change nothing" },
  "move-subscribers": {
    type: "boolean",
    help: "also move subscribers to these prices, at the end of their periods",
  },
  plan: { type: "string", help: "sync and move only this plan" },
  version: { type: "integer", minimum: 1, help: "move only the subscribers of this version of --plan" },
  confirm: {
    type: "string",
    help: "move only to the prices that a dry run showed; the dry run prints the value",
  },
  ...SERVER_OPTIONS,
} as const;

const USAGE = `npm run stripe-sync -- [options]: creates the products, meters and prices of every plan in Stripe.
It deletes nothing, and is safe to repeat. The server needs HOLDFAST_STRIPE_KEY.
Without --data-dir, the operator key is read from HOLDFAST_OPERATOR_KEY if that is set.`;

/** The server's lease of a sync lasts two minutes at most. */
const BUSY_SECONDS = 150;

await runCommand("stripe-sync", USAGE, OPTIONS, async (options) => {
  const [token, dryRun] = [operatorKey(options["data-dir"]), options["dry-run"]];
  const { plan: only, version } = options;
  if (version !== undefined && (only === undefined || !options["move-subscribers"]))
    throw usageError("--version needs --move-subscribers and --plan");
  if (options.confirm !== undefined && !options["move-subscribers"])
    throw usageError("--confirm needs --move-subscribers");
  const previewIds = new Map(options.confirm?.split(",").map((each) => each.split("=") as [string, string]));
  const client = createApiClient({ url: serverUrl(options), connections: 1, timeoutMs: 60_000 });
  try {
    const { plans }: { plans: { key: string; isAddOn?: true }[] } = await callOrThrow(client, {
      method: "GET",
      path: "/plans",
      token,
    });
    if (only !== undefined && !plans.some(({ key }) => key === only))
      throw usageError(`there is no plan "${only}"; use one of: ${plans.map(({ key }) => key).join(", ")}`);
    const sold: string[] = [];
    for (const { key, isAddOn } of plans.filter((each) => each.key === (only ?? each.key))) {
      const call = { method: "POST", path: `/plans/${key}/stripe-sync`, token, body: { dryRun } } as const;
      const synced: SyncResult = await callOrThrow(client, { ...call, busySeconds: BUSY_SECONDS });
      console.log(reportOf(key, synced));
      // If a named plan has subscribers but nothing to charge, its move fails and says what to do.
      if ((synced.prices.length > 0 || only !== undefined) && !isAddOn) sold.push(key);
      if (isAddOn && options["move-subscribers"])
        console.log(
          "  Subscribers keep an add-on's price. To change it, replace the price of their item in Stripe.",
        );
    }
    const unseen = options.confirm === undefined ? undefined : sold.find((key) => !previewIds.get(key));
    if (unseen !== undefined)
      throw usageError(
        `--confirm does not name the plan "${unseen}", so nobody was moved; repeat the dry run`,
      );
    const notes = new Set<string>();
    // Move subscribers only after every plan is synced, because a scheduled downgrade needs another plan's prices.
    for (const key of options["move-subscribers"] ? sold : []) {
      console.log(`subscribers of ${key}`);
      const counts = { scheduled: 0, canceled: 0, current: 0, skipped: 0 };
      for (let cursor: string | null | undefined; cursor !== null;) {
        const page: PriceMoveResultPage = await callOrThrow(client, {
          method: "POST",
          token,
          path: `/plans/${key}/move-subscribers`,
          body: { dryRun, version, cursor, previewId: previewIds.get(key) },
        });
        if (dryRun) previewIds.set(key, page.previewId);
        if (page.note) notes.add(page.note);
        for (const { externalId, status, changes, addedPriceIds, replacesMove, reason } of page.subscribers) {
          if (addedPriceIds)
            console.log(`  added to ${JSON.stringify(externalId)}: ${addedPriceIds.join(", ")}`);
          const outcome = status === "current" && replacesMove ? "canceled" : status;
          counts[outcome] += 1;
          const detail = {
            scheduled: `moves at the end of its period${replacesMove ? ", in place of its earlier move" : ""}`,
            canceled: "its earlier move is dropped, because it already pays the listed prices",
            skipped: reason,
          };
          if (outcome !== "current")
            console.log(`  ${outcome} ${JSON.stringify(externalId)}: ${detail[outcome]}`);
          if (status === "scheduled" && changes) console.log(`    ${changes}`);
        }
        ({ cursor } = page);
      }
      const canceled = counts.canceled > 0 ? `, ${counts.canceled} canceled` : "";
      console.log(
        `  ${counts.scheduled} scheduled${canceled}, ${counts.current} current, ${counts.skipped} skipped`,
      );
    }
    if (plans.length === 0) console.log("There are no plans. Create them with holdfast push.");
    for (const note of notes) console.log(note);
    if (dryRun) console.log("Dry run: nothing was changed.");
    if (dryRun && previewIds.size > 0) {
      const value = [...previewIds].map((each) => each.join("=")).join(",");
      console.log(`To move to exactly these prices, replace --dry-run with --confirm ${value}`);
    }
    return 0;
  } finally {
    client.close();
  }
});

function reportOf(key: string, { meters, prices, warnings }: SyncResult): string {
  const lines = prices.map(({ feature, priceId, action, replaces, renamedTo }) => {
    const mark = { none: "=", link: "~", create: "+" }[action];
    const count =
      replaces &&
      `${replaces.subscribers}${replaces.subscribers < SUBSCRIBERS_COUNTED_MAX ? "" : " or more"}`;
    const left = replaces === undefined ? "" : ` (subscribers that remain on ${replaces.priceId}: ${count})`;
    const renamed = renamedTo === undefined ? "" : ` (product renamed to ${JSON.stringify(renamedTo)})`;
    return `${mark} ${feature === null ? "fee" : `price of ${feature}`}: ${priceId ?? "new"}${renamed}${left}`;
  });
  const all = [...meters.map((name) => `+ meter ${name}`), ...lines];
  const warned = warnings.map(({ message }) => `Warning: ${message}`);
  return [`plan ${key}`, ...(all.length > 0 ? all : ["nothing to charge"]), ...warned].join("\n  ");
}
