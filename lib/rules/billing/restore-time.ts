import { parseAnchor } from "./cycle.ts";

/** When the database was last restored, or 0 if it never was. Throws for an invalid value, so that nothing is sent. */
export function restoredAtMs(env: Readonly<Record<string, string | undefined>>): number {
  const text = env["HOLDFAST_RESTORED_AT"] ?? "";
  if (text === "") return 0;
  const parsed = parseAnchor(text);
  if (!parsed.ok) throw new Error(`HOLDFAST_RESTORED_AT ${parsed.message}`);
  return parsed.anchorMs;
}
