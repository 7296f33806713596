import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { build } from "tsup";
import { expect, onTestFinished, test } from "vitest";
import { keepConstants, plainMembers } from "../scripts/tsup-plugins.js";

async function bundle(source: string) {
  const outDir = mkdtempSync(join(tmpdir(), "titan-bundle-"));
  onTestFinished(() => rmSync(outDir, { recursive: true }));
  writeFileSync(join(outDir, "main.ts"), source);
  await build({
    entry: [join(outDir, "main.ts")],
    outDir,
    config: false,
    silent: true,
    target: "node20",
    outExtension: () => ({ js: ".cjs" }),
    plugins: [keepConstants],
    esbuildPlugins: [plainMembers(/main\.ts$/)],
  });
  const path = join(outDir, "main.cjs");
  return { code: readFileSync(path, "utf8"), exported: createRequire(path)(path) };
}

test("constants stay constant and members become plain, while a variable and a # in text stay", async () => {
  const { code, exported } = await bundle(`
    const STEP = Number("2");
    let calls = 0;
    class Counter {
      #count = 0;
      #add() { return this.#count += STEP; }
      next() { return "😀 this.#count " + this.#add() + " " + ++calls; }
    }
    export const counter = new Counter();`);
  expect(code).toMatch(/^const STEP = /m);
  expect(code).toMatch(/^const Counter = class/m);
  expect(exported.counter.next()).toBe("😀 this.#count 2 1");
  expect({ ...exported.counter }).toEqual({ $count: 2 });
});

test("a subclass is refused, since its members could collide with those of its base", async () => {
  const source = "class A { #a = 1; } export class B extends A { #a = 2; }";
  await expect(bundle(source)).rejects.toThrow("a subclass could overwrite");
});
