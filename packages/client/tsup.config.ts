import { defineConfig, type Options } from "tsup";
import { sharedCommonJs } from "../../scripts/build/compact-output.js";
import {
  dependencyBundle,
  NICE_GRPC,
  niceGrpcBundle,
} from "../../scripts/build/dependency-bundle.js";
import { portableBundle } from "./scripts/portable-bundle.js";

const forNode: Options = {
  entry: [
    "src/index.ts",
    "src/backup/index.ts",
    "src/doctor/index.ts",
    "src/keyv/index.ts",
    "src/unstorage/index.ts",
    "src/opentelemetry/index.ts",
    "src/testing/index.ts",
  ],
  format: ["esm", "cjs"],
  clean: ["!fetch/**"],
  // Deno resolves built-in modules only with their prefix.
  removeNodeProtocol: false,
  noExternal: [NICE_GRPC],
  publicDir: "static",
  esbuildPlugins: [
    niceGrpcBundle(),
    dependencyBundle({
      filter: /^@(aws-sdk|smithy)\//,
      source: 'export * from "../backup/src/storage/aws-providers.ts";',
      outfile: "dist/aws-providers.cjs",
      minify: true,
      // The warning is about AWS's later releases, which do not replace this copy.
      define: { "process.env.AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED": '"true"' },
    }),
    sharedCommonJs,
    {
      // The file needs a real `require`, so ES modules import its copy instead of including it.
      name: "external-preload",
      setup(build) {
        if (build.initialOptions.format !== "esm") return;
        const copy = { path: "./preload-grpc.cjs", external: true };
        build.onResolve({ filter: /preload-grpc\.cjs$/ }, () => copy);
      },
    },
  ],
};

const forFetch: Options = {
  entry: ["src/fetch/index.ts"],
  outDir: "dist/fetch",
  format: ["esm", "cjs"],
  platform: "neutral",
  esbuildPlugins: [portableBundle],
  // Names stay for stack traces, and lines short since Node.js prints the one that threw.
  minifyWhitespace: true,
  minifySyntax: true,
  esbuildOptions(options) {
    options.lineLimit = 200;
  },
};

export default defineConfig([forNode, forFetch]);
