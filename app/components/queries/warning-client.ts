import type { ConvexReactClient } from "convex/react";
import { getFunctionName } from "convex/server";
import { RetryingClient } from "./retrying-client.ts";
import { toast } from "../ui/toast.tsx";
import { showingWarnings } from "./warnings.ts";

type Args = Readonly<Record<string, unknown>>;

/** What a function's warnings are about, for the title of their toasts. */
const SUBJECTS: Readonly<Record<string, (args: Args) => string>> = {
  "billing/packs:put": () => "this pack",
  "billing/stripeSync:run": ({ key }) => `the plan ${String(key)}`,
  "catalog:putPlan": ({ name }) => String(name),
  "corrections:report": () => "this correction",
  "dashboard/customerList:add": () => "this customer",
  "dashboard/customerCredits:refund": () => "this refund",
  "statements:adjust": () => "this adjustment",
};

export function withToasts<Result>(
  reference: Parameters<typeof getFunctionName>[0],
  args: Args,
  send: () => Promise<Result>,
): Promise<Result> {
  const title = `Check ${SUBJECTS[getFunctionName(reference)]?.(args) ?? "this change"}`;
  // The text is the ID, because saving a plan and putting it on sale can return the same warning.
  return showingWarnings(args, send, (text) => toast.persistent(title, text, text));
}

/** The screens' Convex client. It shows the `warnings` that any mutation or action returns. */
export class WarningClient extends RetryingClient {
  override mutation: ConvexReactClient["mutation"] = (reference, ...rest) =>
    withToasts(reference, rest[0] ?? {}, () => super.mutation(reference, ...rest));

  override action: ConvexReactClient["action"] = (reference, ...rest) =>
    withToasts(reference, rest[0] ?? {}, () => super.action(reference, ...rest));
}
