import { cpSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { defineConfig, type Options } from "tsup";
import { defineModuleUrl, programBundle } from "../../scripts/build/program-bundle.js";
import manifest from "./package.json" with { type: "json" };

/**
 * Copies the licences of what the SDK has bundled. AWS's providers stay a file of their own, so that
 * a command reads them only if it needs them.
 */
const sdkFiles: NonNullable<Options["esbuildPlugins"]>[number] = {
  name: "sdk-files",
  setup(build) {
    build.onResolve({ filter: /^\.\/(aws-providers|nice-grpc)\.cjs$/ }, ({ path, resolveDir }) => {
      const external = path.includes("aws");
      const files = [`${path}.LICENSE.txt`, ...(external ? [path] : [])];
      for (const file of files) cpSync(join(resolveDir, file), join("dist", file));
      return external ? { path, external } : undefined;
    });
  },
};

/** The bundled libraries are not installed with the command, so their messages cite its own pages. */
const ownPages: NonNullable<Options["esbuildPlugins"]>[number] = {
  name: "own-pages",
  setup(build) {
    build.onLoad({ filter: /[\\/]packages[\\/]\w+[\\/]dist[\\/].*\.c?js$/ }, ({ path }) => ({
      contents: readFileSync(path, "utf8").replaceAll(/@titan\/\w+\/docs\//g, "@titan/cli/docs/"),
    }));
  },
};

const program = programBundle(
  "src/process.ts",
  Object.keys({ ...manifest.dependencies, ...manifest.peerDependencies }),
);

export default defineConfig(({ clean }) => {
  // The builds run in parallel, so neither may clean up by itself.
  if (clean !== false) rmSync("dist", { recursive: true, force: true });
  return [
    {
      entry: ["src/main.ts", "src/lock-watchdog.ts"],
      format: ["cjs"],
      esbuildOptions: defineModuleUrl,
    },
    { ...program, esbuildPlugins: [...program.esbuildPlugins, sdkFiles, ownPages] },
  ];
});
