/** Plants the bug that `TITAN_PLANT` names while its source is loaded. */
import { defineConfig, type ViteUserConfig } from "vitest/config";
import { SCHEDULING_BUGS } from "./scheduling-bugs.js";

const bug = SCHEDULING_BUGS.find(({ name }) => name === process.env["TITAN_PLANT"]);

const config: ViteUserConfig = defineConfig({
  // A cached module would have the bug of an earlier run.
  test: { fsModuleCache: false, bail: 1, testTimeout: 0 },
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
