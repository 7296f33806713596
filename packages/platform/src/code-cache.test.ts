import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { loadProgram, MAX_CACHE_FILES } from "./code-cache.js";

function setUp() {
  const root = mkdtempSync(join(tmpdir(), "titan-code-cache-test-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const file = join(root, "program.cjs");
  const write = (word: string): void =>
    writeFileSync(file, `exports.word = require("node:path").basename("/${word}");`);
  write("one");
  const directory = join(root, `titan-code-cache-${process.geteuid?.()}`);
  const run = async (env: NodeJS.ProcessEnv = {}) => {
    const loaded = loadProgram(file, { NODE_COMPILE_CACHE: root, ...env });
    await loaded.saveCache();
    return { ...(loaded.exports as { word: string }), wasCached: loaded.wasCached };
  };
  const cacheFile = (): string => join(directory, readdirSync(directory)[0] ?? "");
  return { root, file, directory, write, run, cacheFile };
}

const COMPILED = { word: "one", wasCached: false };
const CACHED = { word: "one", wasCached: true };

// Windows has no cache.
describe.skipIf(process.platform === "win32")("the bytecode cache", () => {
  it("is used from the second run on, until the source changes, even at the same length", async () => {
    const { run, write } = setUp();
    expect([await run(), await run()]).toEqual([COMPILED, CACHED]);
    write("two");
    expect(await run()).toEqual({ word: "two", wasCached: false });
    expect(await run()).toEqual({ word: "two", wasCached: true });
  });

  it.each([
    ["empty", (bytes: Buffer) => bytes.subarray(0, 0)],
    ["truncated", (bytes: Buffer) => bytes.subarray(0, -9)],
    ["altered", (bytes: Buffer) => bytes.map((byte, at) => (at === 100 ? byte ^ 1 : byte))],
  ])("is replaced when it is %s", async (_, damage) => {
    const { run, cacheFile } = setUp();
    await run();
    writeFileSync(cacheFile(), damage(readFileSync(cacheFile())));
    expect([await run(), await run()]).toEqual([COMPILED, CACHED]);
  });

  it("is not read from a file that others can write", async () => {
    const { run, cacheFile } = setUp();
    await run();
    chmodSync(cacheFile(), 0o666);
    expect([await run(), await run()]).toEqual([COMPILED, CACHED]);
  });

  it("is not used in a directory that others can write, or that is reached through a symlink", async () => {
    const { run, root, directory, cacheFile } = setUp();
    await run();
    chmodSync(directory, 0o777);
    expect(await run()).toEqual(COMPILED);
    chmodSync(directory, 0o700);
    renameSync(directory, join(root, "target"));
    symlinkSync(join(root, "target"), directory);
    expect(await run()).toEqual(COMPILED);
    rmSync(cacheFile());
    await run();
    expect(readdirSync(directory)).toEqual([]);
  });

  it("is optional", async () => {
    const { run, root, file } = setUp();
    expect(await run({ NODE_DISABLE_COMPILE_CACHE: "1" })).toEqual(COMPILED);
    expect(await run({ NODE_COMPILE_CACHE: join(file, "not a directory") })).toEqual(COMPILED);
    expect(readdirSync(root)).toEqual(["program.cjs"]);
  });

  it("is not saved on Bun", async () => {
    const { run, root } = setUp();
    process.versions["bun"] = "1.5.0";
    onTestFinished(() => void delete process.versions["bun"]);
    expect(await run()).toEqual(COMPILED);
    expect(readdirSync(root)).toEqual(["program.cjs"]);
  });

  it("keeps a limited number of files", async () => {
    const { run, directory } = setUp();
    mkdirSync(directory, { mode: 0o700 });
    for (let at = 0; at < 20; at += 1) writeFileSync(join(directory, `program-old-${at}`), "");
    expect([await run(), await run()]).toEqual([COMPILED, CACHED]);
    expect(readdirSync(directory)).toHaveLength(MAX_CACHE_FILES);
  });
});
