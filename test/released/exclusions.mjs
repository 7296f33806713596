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
  ],
};
