import { v } from "convex/values";
import { derivedCode } from "../../../lib/rules/links/code";
import type { ImportedLink, ImportOutcome } from "../../../lib/rules/links/import/run";
import { checkLinkFields, type LinkRules } from "../../../lib/rules/links/link-fields";
import type { Id } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { findConflictingLink } from "./codes";
import { customCodeErrors, insertLink, optionalLinkFields } from "./links";

export const importedLinkValidator = v.object({
  target: v.string(),
  code: v.optional(v.string()),
  isActive: v.optional(v.boolean()),
  createdAtMs: v.optional(v.number()),
  ...optionalLinkFields,
});

export const importOutcomeValidator = v.union(
  v.literal("created"),
  v.literal("skipped"),
  v.object({ cause: v.string() }),
);

interface ImportOptions {
  readonly accountId: Id<"accounts">;
  readonly site: LinkRules;
  readonly dryRun: boolean;
  readonly nowMs: number;
}

/** Creates the link unless the account already has it. Never changes an existing link. */
export async function importLink(
  ctx: MutationCtx,
  link: ImportedLink,
  { accountId, site, dryRun, nowMs }: ImportOptions,
): Promise<ImportOutcome> {
  const codeErrors = customCodeErrors(link.code);
  const code = link.code ?? derivedCode(`${accountId} ${link.target}`);
  const existing = codeErrors.length > 0 ? null : await findConflictingLink(ctx, accountId, code);
  const checked = checkLinkFields(link, site, existing?.accountId === accountId ? existing : undefined);
  const fieldErrors = [...codeErrors, ...(checked.kind === "refused" ? checked.errors : [])];
  if (checked.kind === "refused" || fieldErrors.length > 0)
    return { cause: fieldErrors.map(({ message }) => message).join("; ") };
  if (existing !== null) {
    if (existing.accountId !== accountId)
      return { cause: `code ${code} is taken by another account, in this or another letter case` };
    if (existing.blockedCode !== undefined)
      return { cause: `code ${code} belongs to a blocked link, in this or another letter case` };
    if (existing.deletedAtMs !== null && link.code === undefined)
      return { cause: "the link that was imported for this target has been deleted; give the row a code" };
    if (existing.deletedAtMs !== null)
      return { cause: `code ${code} belongs to a deleted link and cannot be reused` };
    if (link.code === undefined && existing.location !== checked.fields.location)
      return {
        cause: `this target was imported as ${code}, which now has another target; give the row a code`,
      };
    return existing.location === checked.fields.location
      ? "skipped"
      : { cause: `code ${code} already exists with a different target` };
  }
  if (dryRun) return "created";
  const { createdAtMs = nowMs, isActive = true } = link;
  await insertLink(ctx, {
    ...checked.fields,
    accountId,
    code,
    createdAtMs: createdAtMs >= 0 && createdAtMs <= nowMs ? createdAtMs : nowMs,
    inactiveSinceMs: isActive ? null : nowMs,
  });
  return "created";
}
