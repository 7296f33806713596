/** Plans in which a planted bug makes a build worse, with a measure that shows it. */
export const REGRESSIONS = [
  {
    bug: "repaired-node-refuses-to-succeed",
    seed: 2461,
    measure: /with the operator, .*, (failed calls|stalled ms)/,
  },
  {
    bug: "healthy-end-of-a-bad-link-avoids-leading",
    seed: 74,
    measure: /during the fault, shards, elections/,
  },
  {
    bug: "stale-read-leaves-its-region",
    seed: 91,
    measure: /stale reads in region 2, median ms/,
  },
] as const;

/** The plans that CI runs. */
export const SHORT_FORM: readonly number[] = [
  ...Array.from({ length: 26 }, (_, at) => at + 1),
  30,
  ...REGRESSIONS.map(({ seed }) => seed),
];
