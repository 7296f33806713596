/**
 * Checks the examples, the programs in the docs and the packages' declarations with each of the
 * named versions of TypeScript: node scripts/check-types.mjs 5.6 5.9 latest
 */
import { spawnSync } from "node:child_process";
import { readdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { writeDocPrograms } from "./doc-programs.mjs";

const programs = writeDocPrograms("types", [
  "README.md",
  "docs/recipes.md",
  ...readdirSync(new URL("../../docs/guide", import.meta.url)).map((name) => `docs/guide/${name}`),
  "packages/bitcask/README.md",
  "packages/client/README.md",
  "packages/collections/README.md",
]);
const folder = dirname(programs[0].file);
const config = {
  compilerOptions: {
    strict: true,
    exactOptionalPropertyTypes: true,
    module: "NodeNext",
    target: "ES2022",
    lib: ["ES2023", "ESNext.Disposable"],
    types: ["node"],
    noEmit: true,
  },
  include: ["*.ts", "../../*.ts", "../../../packages/backend-tests/test/*types.ts"],
  exclude: ["../../vitest.config.ts"],
};
writeFileSync(join(folder, "tsconfig.json"), JSON.stringify(config));

for (const version of process.argv.slice(2)) {
  const command = ["--yes", "--prefer-offline", "-p", `typescript@${version}`, "tsc", "-p", folder];
  const { status } = spawnSync("npx", command, {
    stdio: "inherit",
    shell: process.platform === "win32",
  });
  console.log(`${status === 0 ? "passed" : "FAILED"} with TypeScript ${version}`);
  if (status !== 0) process.exitCode = 1;
}
