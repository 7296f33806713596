import { defineConfig, type Options } from "tsup";
import { constants } from "../../scripts/build/constants.js";

/** The queue imports `CollectionError` from the main entry point, so that there is only one such class. */
function queueBuild(format: "esm" | "cjs", main: string): Options {
  return {
    entry: ["src/queue/index.ts"],
    outDir: "dist/queue",
    format,
    // One readable copy is enough. Names stay, so stack traces still show them.
    minifyWhitespace: format === "cjs",
    esbuildPlugins: [
      {
        name: "one-error-class",
        setup(build) {
          build.onResolve({ filter: /\/model\/errors\.js$/ }, () => ({
            path: main,
            external: true,
            sideEffects: false,
          }));
        },
      },
    ],
  };
}

// The builds share no chunks, so the main entry point is one file without imports. They run at once.
export default defineConfig([
  {
    entry: ["src/index.ts"],
    format: ["esm", "cjs"],
    clean: ["!queue/**"],
    esbuildPlugins: [constants()],
  },
  queueBuild("esm", "../index.js"),
  queueBuild("cjs", "../index.cjs"),
]);
