import type { BitcaskOptions } from "../../src/index.js";

/** Each strategy, and extreme values of the growth and the number of levels. */
export const TUNINGS = {
  mixed: { indexCompactionStrategy: "mixed" },
  "size-tiered": { indexCompactionStrategy: "size-tiered" },
  levelled: { indexCompactionStrategy: "levelled" },
  "two levels": { indexCompactionStrategy: "mixed", indexMaxLevels: 2 },
  "four size-tiered levels": { indexCompactionStrategy: "size-tiered", indexMaxLevels: 4 },
  "steep levels": { indexCompactionStrategy: "levelled", indexLevelGrowth: 100 },
} as const satisfies Record<string, BitcaskOptions>;

export const TUNING_NAMES = Object.keys(TUNINGS) as (keyof typeof TUNINGS)[];
