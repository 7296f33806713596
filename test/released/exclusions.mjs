/**
 * Tests of a release that expect a wrong result, and so are not run against today's build. `test` is
 * part of the title, and `corrected` says what was wrong.
 *
 * @type {Record<string, readonly { file: string, test: string, corrected: string }[]>}
 */
export const EXCLUSIONS = {
  "9eb556e5": [
    {
      file: "apps/cli/test/cluster-commands.test.ts",
      test: "says what a new machine has to run, with nodes as seeds that stay",
      corrected:
        "The command began with `npx @titan/node`, which asks the registry for a package that is not ours.",
    },
    {
      file: "packages/bitcask/test/atomic/transaction.test.ts",
      test: "a slow scan is not starved by transactions that keep inserting",
      corrected:
        "A transaction that a running callback started from a timer was not recognised as nested, and committed once for each attempt.",
    },
    {
      file: "examples/test/values-and-conditions.test.ts",
      test: "update keeps the fields that its schema does not know, or warns",
      corrected:
        "Changing an array item without an id dropped its stored fields that the schema does not know.",
    },
    {
      file: "apps/node/test/half-received.test.ts",
      test: "a refused request is reset, so that its client stops sending",
      corrected:
        "Stalled uploads got active ones refused. Now a stalled one is reset, and Node.js 20 hangs when this test's client closes during that reset.",
    },
  ],
};
