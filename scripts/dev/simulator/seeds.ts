/** What a seed's number decides about its scenario. */

/**
 * Only seeds from this one on have runs and send `term_end`, so that lower seeds that once found a bug keep their
 * steps.
 */
const FIRST_SEED_WITH_RUNS = 900_000_000;

/** Only seeds from this one on have add-ons, for the same reason. */
const FIRST_SEED_WITH_ADD_ONS = 990_000_000;

/** Only seeds from this one on have kept and typical holds, new periods and click refunds, for the same reason. */
const FIRST_SEED_WITH_KEPT_HOLDS = 1_000_000_000;

/** Only seeds from this one on have trials at Kinde, earlier totals and full refunds, for the same reason. */
const FIRST_SEED_WITH_TRIALS = 1_010_000_000;

/** Only in seeds from this one on does the seller go on reporting after the link, for the same reason. */
const FIRST_SEED_WITH_STAGED_SWITCH = 1_030_000_000;

/** Only seeds from this one on have click limits, for the same reason. */
const FIRST_SEED_WITH_CLICK_LIMITS = 1_040_000_000;

/** Only seeds from this one on have floods of clicks against a large limit, for the same reason. */
const FIRST_SEED_WITH_CLICK_FLOODS = 1_050_000_000;

/** Only seeds from this one on omit a plan's options, for the same reason. */
const FIRST_SEED_WITH_DEFAULTS = 1_060_000_000;
/** Only seeds from this one on have members, for the same reason. */
const FIRST_SEED_WITH_MEMBERS = 1_070_000_000;
/** Only seeds from this one on retry jobs as a queue does, for the same reason. */
const FIRST_SEED_WITH_ATTEMPTS = 1_080_000_000;

/**
 * In two of every nine seeds, all plans but "free" have a yearly fee. The seed decides, because a plan with customers
 * cannot switch between monthly and yearly fees.
 */
export const hasYearlyPlans = ({ seed }: Seeded): boolean => [5, 7].includes(seed % 9);

export const hasRuns = ({ seed }: Seeded): boolean => seed >= FIRST_SEED_WITH_RUNS;

export const hasKeptAndTypicalHolds = ({ seed }: Seeded): boolean => seed >= FIRST_SEED_WITH_KEPT_HOLDS;

export const hasClickRefunds = ({ seed }: Seeded): boolean => seed >= FIRST_SEED_WITH_KEPT_HOLDS;

/** Odd seeds have add-ons. The others keep plans that gain and lose their fees, which add-ons rule out. */
export const hasAddOns = ({ seed }: Seeded): boolean => seed >= FIRST_SEED_WITH_ADD_ONS && seed % 2 === 1;

export const sendsTermEnd = (seeded: Seeded): boolean => hasRuns(seeded) && hasYearlyPlans(seeded);

/** In two of every four seeds, one with add-ons and one without, a plan change at Kinde starts a new billing period. */
export const startsNewPeriods = ({ seed }: Seeded): boolean =>
  seed >= FIRST_SEED_WITH_KEPT_HOLDS && seed % 4 < 2;

export const hasTrialsAndEarlierTotals = ({ seed }: Seeded): boolean => seed >= FIRST_SEED_WITH_TRIALS;

export const hasStagedSwitch = ({ seed }: Seeded): boolean => seed >= FIRST_SEED_WITH_STAGED_SWITCH;

export const hasClickLimits = ({ seed }: Seeded): boolean => seed >= FIRST_SEED_WITH_CLICK_LIMITS;

export const hasClickFloods = ({ seed }: Seeded): boolean => seed >= FIRST_SEED_WITH_CLICK_FLOODS;

export const omitsOptions = ({ seed }: Seeded): boolean => seed >= FIRST_SEED_WITH_DEFAULTS;

export const hasMembers = ({ seed }: Seeded): boolean => seed >= FIRST_SEED_WITH_MEMBERS;

export const hasAttempts = ({ seed }: Seeded): boolean => seed >= FIRST_SEED_WITH_ATTEMPTS;

interface Seeded {
  readonly seed: number;
}
