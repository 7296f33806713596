/** Deliberate bugs in counts, each with the rule that `snapshot-count.test.ts` finds broken. */
export const COUNT_BUGS = [
  {
    name: "a count shows several instants",
    file: "src/features/transaction/snapshot-backend.ts",
    before: "cursor = counted.cursor;",
    after: "cursor = counted.cursor; await this.open(call);",
    breaks: "a count shows one instant",
  },
] as const;
