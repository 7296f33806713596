/**
 * Builds `@titan/client/fetch` as one file without imports, in two passes. The first gathers the
 * code that the entry point uses, with its dependencies. The second replaces what that code takes
 * from Node.js by src/portable, and fails if something is missing there.
 */
import { resolve } from "node:path";
import type { Options } from "tsup";

type Plugin = NonNullable<Options["esbuildPlugins"]>[number];

const PORTABLE = JSON.stringify(resolve("src/portable/index.ts"));
const REPLACED = /^(node:|util$|xxhash-wasm$)/;
/** Which export of src/portable is a module's default export. */
const DEFAULTS: Readonly<Record<string, string>> = {
  "node:timers": "timers",
  "xxhash-wasm": "xxhash",
};

const leaveOut: Plugin = {
  name: "leave-out",
  setup(build) {
    build.onResolve({ filter: REPLACED }, () => ({ external: true, sideEffects: false }));
  },
};

const replace: Plugin = {
  name: "replace",
  setup(build) {
    build.onResolve({ filter: REPLACED }, ({ path }) => ({ path, namespace: "portable" }));
    build.onLoad({ filter: /./, namespace: "portable" }, ({ path }) => {
      const names = path in DEFAULTS ? `{ ${DEFAULTS[path]} as default }` : "*";
      return { contents: `export ${names} from ${PORTABLE};`, resolveDir: "." };
    });
  },
};

export const portableBundle: Plugin = {
  name: "portable-bundle",
  setup(build) {
    const { esbuild } = build;
    build.onLoad({ filter: /src[\\/]fetch[\\/]index\.ts$/ }, async ({ path }) => {
      const common = { bundle: true, format: "esm", target: "es2022", write: false } as const;
      const used = await esbuild.build({
        ...common,
        entryPoints: [path],
        // Only the status codes are used, and the rest is CommonJS that could not be dropped.
        alias: { "nice-grpc-common": "nice-grpc-common/lib/Status.js" },
        plugins: [leaveOut],
      });
      const portable = await esbuild.build({
        ...common,
        stdin: { contents: used.outputFiles[0]?.text ?? "", resolveDir: "." },
        inject: ["src/portable/globals.ts"],
        plugins: [replace],
      });
      return { contents: portable.outputFiles[0]?.text ?? "", loader: "js" };
    });
  },
};
