import { defineConfig } from "tsup";

export default defineConfig({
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
  clean: true,
  publicDir: "static",
  esbuildPlugins: [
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
});
