/** What the built package loads of Node's own modules; see `built-ins.config.ts`. */
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { describe, expect, onTestFinished, test } from "vitest";

/** Writes and reads a value in a new process. @returns it, and the modules that this loaded */
async function run(file: string, options = "", prelude = "") {
  const directory = mkdtempSync(join(tmpdir(), "bitcask-start-up-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const program = `
    ${prelude}
    const before = new Set(process.moduleLoadList);
    const { Bitcask } = await import(process.argv[1]);
    const db = await Bitcask.open(process.argv[2], { values: "json", ${options} });
    await db.put("key", [1]);
    const value = await db.get("key");
    await db.close();
    const loaded = process.moduleLoadList.filter((name) => !before.has(name));
    console.log(JSON.stringify({ value, loaded }));`;
  const library = new URL(`../../dist/${file}`, import.meta.url).href;
  const { stdout } = await promisify(execFile)(
    process.execPath,
    ["--input-type=module", "-e", program, library, directory],
    { env: { ...process.env, NODE_OPTIONS: "" } },
  );
  return JSON.parse(stdout) as { value: unknown; loaded: string[] };
}

const ENCRYPTION = "encryption: { keyId: 1, key: new Uint8Array(32).fill(7) }";

describe.each(["index.js", "index.cjs"])("%s", (file) => {
  test.runIf(process.platform === "linux")("a plain store loads no cryptography", async () => {
    const { value, loaded } = await run(file);
    expect(value).toEqual([1]);
    expect(loaded).toContain("NativeModule zlib");
    expect(loaded).not.toContain("NativeModule internal/crypto/cipher");
    expect(loaded).not.toContain("NativeModule internal/fs/streams");
  });

  test("encryption works on a runtime without process.getBuiltinModule", async () => {
    const { value } = await run(file, ENCRYPTION, "delete process.getBuiltinModule;");
    expect(value).toEqual([1]);
  });
});
