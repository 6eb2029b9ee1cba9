/** Simulator seeds that have failed in the past. When you fix a bug that a seed found, add the seed here. */
const FAILED_SEEDS: readonly number[] = [
  18, 61_525, 102_500, 322_748, 517_762, 518_943, 532_367, 545_375, 903_350, 72_020_184, 93_070_045,
  93_070_074, 93_070_082, 93_070_119, 96_270_174, 97_100_063, 97_100_180, 222_358_897, 222_358_956,
  222_358_989, 528_293_068, 528_293_134, 528_293_276, 580_821_021, 660_499_609, 660_499_815, 803_938_084,
  803_938_255, 990_000_011, 994_310_009, 994_310_093, 994_310_107, 994_310_187, 996_120_164, 996_120_169,
  1_004_310_097, 1_004_310_288, 1_004_330_015, 1_010_200_074, 1_010_200_096, 1_010_400_035, 1_010_400_158,
  1_010_500_003, 1_010_510_245, 1_010_600_017, 1_010_600_033, 1_020_700_017, 1_020_800_029, 1_021_000_187,
  1_021_100_036, 1_021_200_079, 1_021_400_016, 1_021_600_004, 1_021_800_004, 1_021_800_088, 1_022_000_005,
  1_022_000_020, 1_022_000_021, 1_022_000_023, 1_022_400_062, 1_022_400_088, 1_022_400_181, 1_022_400_182,
  1_022_500_006, 1_022_500_028,
];

const SEEDS_WITH_RUNS = [900_000_001, 900_000_002, 900_000_003];
/** The second has daily units, and the third has yearly plans. */
const SEEDS_WITH_ADD_ONS = [990_000_001, 990_000_003, 990_000_005];
/** These also have kept and typical holds and refunds of clicks, and a plan change at Kinde starts a new period. */
const SEEDS_WITH_NEW_PERIODS = [1_000_000_005, 1_000_000_009];

/** The seeds that every long run repeats. */
export const KNOWN_SEEDS: readonly number[] = [
  ...FAILED_SEEDS,
  ...SEEDS_WITH_RUNS,
  ...SEEDS_WITH_ADD_ONS,
  ...SEEDS_WITH_NEW_PERIODS,
];
