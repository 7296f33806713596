/** Runs the histories on the source of the collections, with the bug that `TITAN_PLANT` names. */
import { defineConfig, type ViteUserConfig } from "vitest/config";
import { LIVE_BUGS } from "./live-bugs.js";

const bug = LIVE_BUGS.find(({ name }) => name === process.env["TITAN_PLANT"]);

const config: ViteUserConfig = defineConfig({
  test: {
    // A cached module would have the bug of an earlier run.
    fsModuleCache: false,
    include: ["test/live/histories.long.test.ts"],
    testNamePattern: "embedded store",
    server: { deps: { external: [/\/dist\//] } },
    bail: 1,
    testTimeout: 0,
  },
  plugins: [
    {
      name: "planted bug",
      enforce: "pre",
      transform: (source, path) =>
        bug && path.endsWith(bug.file) ? source.replace(bug.before, bug.after) : undefined,
    },
  ],
});

export default config;
