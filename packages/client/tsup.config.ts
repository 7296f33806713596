import { defineConfig } from "tsup";

export default defineConfig({
  entry: [
    "src/index.ts",
    "src/backup/index.ts",
    "src/keyv/index.ts",
    "src/unstorage/index.ts",
    "src/opentelemetry/index.ts",
    "src/testing/index.ts",
  ],
  format: ["esm", "cjs"],
  sourcemap: true,
  clean: true,
  publicDir: "static",
  plugins: [
    {
      name: "preload-grpc",
      renderChunk(code) {
        if (this.format !== "esm" || !code.includes('from "nice-grpc"')) return undefined;
        // Without a line break, so that source maps stay valid.
        return { code: `import "./preload-grpc.cjs"; ${code}` };
      },
    },
  ],
});
