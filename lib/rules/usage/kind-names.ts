import type { Kind } from "./kinds.ts";
import { MODEL_JOB_KIND } from "./model-use.ts";

export type KindName = Pick<Kind, "key" | "name">;

/** A kind's name in the price list, or its built-in name. Any other kind has only its key. */
export function findKindName(kinds: readonly KindName[], key: string): string | undefined {
  return kinds.find((kind) => kind.key === key)?.name ?? (key === MODEL_JOB_KIND ? "Model calls" : undefined);
}
