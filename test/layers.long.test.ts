import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";

const ROOT = join(import.meta.dirname, "..");
const DEPCRUISE = join(ROOT, "node_modules/dependency-cruiser/bin/dependency-cruiser.mjs");

/** Each file, and the files from which it imports a type. */
const IMPORTS = {
  "apps/node/src/model/base": [],
  "apps/node/src/model/upward": ["../shard/downward"],
  "apps/node/src/shard/downward": ["../model/base"],
  "apps/node/src/cluster/control/upward": ["../admin/downward"],
  "apps/node/src/cluster/admin/downward": ["../../shard/downward"],
  "packages/client/src/call/base": [],
  "packages/client/src/model/upward": ["../call/base"],
  "packages/any/src/outer": ["./folder/inner"],
  "packages/any/src/folder/inner": ["../outer"],
  "packages/any/src/left": ["./right"],
  "packages/any/src/right": ["./left"],
};

test("the layer check fails for upward type imports and for cycles across folders only", () => {
  const cwd = mkdtempSync(join(tmpdir(), "titan-layers-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  for (const [name, imports] of Object.entries(IMPORTS)) {
    const lines = imports.map((path) => `import type { Own as Other } from "${path}.js";\n`);
    mkdirSync(join(cwd, dirname(name)), { recursive: true });
    writeFileSync(join(cwd, `${name}.ts`), `${lines.join("")}export type Own = 1;\n`);
  }
  const { status, stdout } = spawnSync(
    process.execPath,
    [DEPCRUISE, "--config", join(ROOT, ".dependency-cruiser.cjs"), "apps", "packages"],
    { cwd, encoding: "utf8", env: { ...process.env, FORCE_COLOR: "0", NO_COLOR: "1" } },
  );
  expect(stdout.match(/no-[a-z-]+: \S+/g)?.sort()).toEqual([
    "no-cycle-across-folders: packages/any/src/folder/inner.ts",
    "no-upward-import: apps/node/src/cluster/control/upward.ts",
    "no-upward-import: apps/node/src/model/upward.ts",
    "no-upward-import: packages/client/src/model/upward.ts",
  ]);
  expect(status).toBe(4);
});

test("no file that wires the server together has more than 25 imports", () => {
  const source = join(ROOT, "apps/node/src");
  const wiring = readdirSync(source, { recursive: true, encoding: "utf8" }).filter((path) =>
    /\b(wiring|open|contract-handlers)\b.*(?<!\.test)\.ts$/.test(path),
  );
  const importsOf = (path: string) =>
    readFileSync(join(source, path), "utf8").match(/^import /gm) ?? [];
  expect(wiring.length).toBeGreaterThan(20);
  expect(wiring.filter((path) => importsOf(path).length > 25)).toEqual([]);
});
