import { KEY_PATTERN, KEY_RULE } from "../billing/features.ts";

/** Labels on a job or a usage event, such as the model or the team member. */
export type Metadata = Record<string, string>;

export const METADATA_KEYS_MAX = 10;
export const METADATA_VALUE_LENGTH_MAX = 128;

/** Why the metadata is invalid, or null. */
export function metadataError(metadata: Metadata = {}): string | null {
  const entries = Object.entries(metadata);
  if (entries.length > METADATA_KEYS_MAX) return `metadata must have at most ${METADATA_KEYS_MAX} keys`;
  for (const [key, value] of entries) {
    if (!KEY_PATTERN.test(key)) return `metadata keys ${KEY_RULE}`;
    if (value.length > METADATA_VALUE_LENGTH_MAX)
      return `metadata.${key} must have at most ${METADATA_VALUE_LENGTH_MAX} characters`;
  }
  return null;
}

/** The same labels with sorted keys, so that equal metadata serializes equally. */
export function sortedMetadata(metadata: Metadata = {}): Metadata {
  return Object.fromEntries(Object.entries(metadata).toSorted(([a], [b]) => (a < b ? -1 : 1)));
}
