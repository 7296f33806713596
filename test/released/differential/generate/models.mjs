/**
 * Loads the call generators of the model-based tests. They are TypeScript, which Node.js 20 cannot
 * import, so they are transpiled here.
 */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { compileFunction } from "node:vm";
import { ROOT } from "../../../../scripts/toolchain.mjs";
import { importEntry } from "../execute/libraries.mjs";

// Use `require`, because `import` would first scan the whole compiler for its exports.
const ts = createRequire(import.meta.url)("typescript");
/** From Titan, the generators import only `REMOVE` and the functions for tuple keys. */
const titan = await importEntry(ROOT, "packages/bitcask");

function load(path) {
  const options = { module: ts.ModuleKind.CommonJS, target: ts.ScriptTarget.ES2022 };
  const source = ts.transpile(readFileSync(join(ROOT, path), "utf8"), options);
  const exported = {};
  const resolve = (name) => process.getBuiltinModule(name) ?? titan;
  compileFunction(source, ["exports", "require"])(exported, resolve);
  return exported;
}

export const { SeededRandom } = load("packages/platform/src/testing/seeded-random.ts");
/** Any call that all backends have, sometimes with a wrong argument. */
export const commonCall = load("packages/backend-tests/test/random-calls.ts").randomCall;
/** A write that a store applies in call order. */
export const atomicCall = load("packages/bitcask/test/model/atomic-calls.ts").randomCall;
