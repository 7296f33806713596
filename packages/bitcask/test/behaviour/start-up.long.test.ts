/** What the built package loads of Node's own modules; see `built-ins.config.ts`. */
import { execFile } from "node:child_process";
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { build } from "tsup";
import { describe, expect, onTestFinished, test } from "vitest";

const DIST = join(import.meta.dirname, "../../dist");

function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), "bitcask-start-up-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

/** Writes and reads a value in a new process. @returns it, and the modules that this loaded */
async function run(file: string, options = "", prelude = "") {
  const directory = temporaryDirectory();
  const program = `
    ${prelude}
    const before = new Set(process.moduleLoadList);
    const imported = await import(process.argv[1]);
    const { Bitcask } = imported.default ?? imported;
    const db = await Bitcask.open(process.argv[2], { values: "json", ${options} });
    await db.put("key", [1]);
    const value = await db.get("key");
    await db.close();
    const loaded = process.moduleLoadList.filter((name) => !before.has(name));
    console.log(JSON.stringify({ value, loaded }));`;
  const library = pathToFileURL(resolve(DIST, file)).href;
  const { stdout } = await promisify(execFile)(
    process.execPath,
    ["--input-type=module", "-e", program, library, directory],
    { env: { ...process.env, NODE_OPTIONS: "" } },
  );
  return JSON.parse(stdout) as { value: unknown; loaded: string[] };
}

const ENCRYPTION = "encryption: { keyId: 1, key: new Uint8Array(32).fill(7) }";

describe.each(["index.js", "index.cjs"])("%s", (file) => {
  test.runIf(process.platform === "linux")(
    "an unencrypted store does not load the crypto module",
    async () => {
      const { value, loaded } = await run(file);
      expect(value).toEqual([1]);
      expect(loaded).toContain("NativeModule zlib");
      expect(loaded).not.toContain("NativeModule internal/crypto/cipher");
      expect(loaded).not.toContain("NativeModule internal/fs/streams");
    },
  );

  test("an encrypted store loads the crypto module when it needs it", async () => {
    const { value } = await run(file, ENCRYPTION);
    expect(value).toEqual([1]);
  });

  test("a default store does not load the code for the disk index or for repair", async () => {
    const copy = join(temporaryDirectory(), "dist");
    cpSync(DIST, copy, {
      recursive: true,
      filter: (path) => !/[\\/](disk|tools)-\w+\.c?js$/.test(path),
    });
    cpSync(join(DIST, "../package.json"), join(copy, "package.json"));
    expect((await run(join(copy, file))).value).toEqual([1]);
    await expect(run(join(copy, file), 'index: "disk"')).rejects.toThrow(/Cannot find module/);
  });

  test("a default store does not load the code for :memory: stores", async () => {
    const copy = join(temporaryDirectory(), "dist");
    const filter = (path: string) => !/[\\/]memory-ports-\w+\.c?js$/.test(path);
    cpSync(DIST, copy, { recursive: true, dereference: true, filter });
    cpSync(join(DIST, "../package.json"), join(copy, "package.json"));
    expect(readdirSync(copy).length).toBeLessThan(readdirSync(DIST).length);
    expect((await run(join(copy, file))).value).toEqual([1]);
  });

  test("a bundled build includes the modules that are loaded on demand", async () => {
    const outDir = temporaryDirectory();
    const entry = { bundle: join(DIST, file) };
    const outExtension = () => ({ js: ".cjs" });
    await build({ entry, outDir, outExtension, format: "cjs", config: false, silent: true });
    expect(readdirSync(outDir)).toEqual(["bundle.cjs"]);
    const prelude = `process.once("beforeExit", async () => {
      const { default: library } = await import(process.argv[1]);
      if (!(await library.verify(process.argv[2])).ok) process.exit(1);
    });`;
    expect((await run(join(outDir, "bundle.cjs"), 'index: "disk"', prelude)).value).toEqual([1]);
  });
});

test("the CommonJS build does not use dynamic import(), which Jest does not support", () => {
  for (const name of readdirSync(DIST).filter((file) => file.endsWith(".cjs"))) {
    expect(readFileSync(join(DIST, name), "utf8"), name).not.toMatch(/\bimport\(/);
  }
});
