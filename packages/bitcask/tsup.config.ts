import { writeFile } from "node:fs/promises";
import { defineConfig } from "tsup";
import { COMPACT } from "../../scripts/build/compact-output.js";
import { constants } from "../../scripts/build/constants.js";
import { licenseNotices } from "../../scripts/build/license-notices.js";
import { builtIns } from "./built-ins.config.js";

const entry = ["", "level/", "keyv/", "unstorage/", "shared/", "testing/", "internal/"].map(
  (name) => `src/${name}index.ts`,
);

/** Jest has no `import()` in CommonJS, so the chunks that are loaded on demand are required. */
function withoutImport(code: string): string {
  return code.replaceAll(/\bimport\(\s*("[^"]+")\s*\)/g, "Promise.resolve().then(()=>require($1))");
}

function writeNotices(): Promise<void> {
  const notices = licenseNotices(
    "The command bitcask",
    [],
    ["../kv-common/node_modules/csv-parse", "../platform/node_modules/@exodus/bytes"],
  );
  return writeFile("dist/THIRD-PARTY-LICENSES", notices);
}

// The two builds run at once; each leaves the other's files alone when it cleans.
export default defineConfig([
  {
    entry: [...entry, "src/cli/main.ts"],
    format: "esm",
    clean: ["!**/*.cjs"],
    onSuccess: writeNotices,
    ...builtIns("esm", constants()),
  },
  // Entry points share one copy of the store. With `treeshake`, Rollup converts the chunks to
  // CommonJS; tsup's other converter also rewrites class fields and `?.` into slower code.
  {
    entry,
    format: "cjs",
    splitting: true,
    treeshake: "safest",
    clean: ["!**/*.js"],
    plugins: [{ name: "require-chunks", renderChunk: (code) => ({ code: withoutImport(code) }) }],
    ...builtIns("cjs", constants(COMPACT)),
  },
]);
