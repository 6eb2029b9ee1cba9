import { FEATURE_CLICKS } from "../billing/features.ts";
import type { CapView } from "../gate/types.ts";

/* Why a customer's requests are refused, and until when. Holds are left out: they come and go within seconds. */

export interface FeatureState {
  readonly feature: string;
  readonly cycle: { readonly endMs: number };
  readonly usedUnits: number;
  readonly freeUnits: number | null;
  /** Null without a plan, or while a provider's limit is unknown. */
  readonly limit: { readonly limitUnits: number | null } | null;
  readonly limitResetsAtMs?: number;
  readonly grants: readonly { readonly units: number; readonly usedUnits: number }[];
  readonly caps: readonly (CapView & { readonly resetsAtMs: number | null; readonly isExhausted?: true })[];
  /** Units are left, but too few for the customer's requests. */
  readonly isExhausted?: true;
}

/** `untilMs` is null if time alone does not end it. */
export type FeatureBlock = { readonly untilMs: number | null } & (
  | { readonly reason: "limit" | "no_allowance"; readonly isDaily?: true }
  | { readonly reason: "cap"; readonly cap: FeatureState["caps"][number] }
);

export const prepaidLeftOf = ({ grants }: FeatureState): number =>
  Math.max(
    0,
    grants.reduce((left, { units, usedUnits }) => left + units - usedUnits, 0),
  );

/** Null if it is unlimited or unknown. */
export const planLimitOf = ({ limit, freeUnits }: FeatureState): number | null =>
  limit === null ? (freeUnits === 0 ? 0 : null) : limit.limitUnits;

/** The block of the whole customer that lasts longest, or else that of one member. */
export function blockOf(state: FeatureState): FeatureBlock | null {
  if (state.feature === FEATURE_CLICKS) return null;
  const hasPrepaid = prepaidLeftOf(state) > 0;
  const limitUnits = planLimitOf(state);
  const blocks: FeatureBlock[] = state.caps
    .filter((cap) => cap.isExhausted ?? (cap.usedUnits >= cap.units && (cap.counts === "all" || !hasPrepaid)))
    // A cap of 0 per member that nobody has used only requires requests to name their member.
    .filter((cap) => cap.by === undefined || cap.usedUnits > 0)
    .map((cap) => ({ reason: "cap", cap, untilMs: cap.units === 0 ? null : cap.resetsAtMs }));
  if (state.isExhausted ?? (limitUnits !== null && state.usedUnits >= limitUnits && !hasPrepaid))
    blocks.unshift(
      limitUnits === 0 && state.limitResetsAtMs === undefined
        ? { reason: "no_allowance", untilMs: null }
        : {
            reason: "limit",
            untilMs: state.limitResetsAtMs ?? state.cycle.endMs,
            ...(state.limitResetsAtMs !== undefined && { isDaily: true }),
          },
    );
  const endOf = ({ untilMs }: FeatureBlock): number => untilMs ?? Number.MAX_SAFE_INTEGER;
  return (
    blocks.toSorted((a, b) => Number(isOfMember(a)) - Number(isOfMember(b)) || endOf(b) - endOf(a))[0] ?? null
  );
}

export const isOfMember = (block: FeatureBlock): boolean =>
  block.reason === "cap" && block.cap.by !== undefined;
