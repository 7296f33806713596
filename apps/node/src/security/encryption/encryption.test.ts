import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { MemoryFileSystem } from "@titan/bitcask/testing";
import { createSyncedFile, readSmallFile } from "@titan/platform";
import { expect, test } from "vitest";
import { DataKeys } from "./data-keys.js";
import { parseKeyFile, readKeyFile } from "./key-file.js";
import { withSealedFiles } from "./sealed-files.js";

const key = randomBytes(32);
const hex = key.toString("hex");
const keys = new DataKeys(key);
const secret = Buffer.from("a secret that is written again and again");

test("no key stream repeats when the same place is written again, also after a restart", () => {
  const ciphertexts = [keys, new DataKeys(key)].flatMap((run) =>
    Array.from({ length: 200 }, () => run.seal(secret, "here").toString("hex", 25)),
  );
  expect(new Set(ciphertexts).size).toBe(400);
});

test("a message decrypts only if it is unaltered, at its original position and with its key", () => {
  const sealed = keys.seal(secret, "here");
  expect(new DataKeys(randomBytes(32), [key]).unseal(sealed, "here")).toEqual(secret);
  expect(new DataKeys(randomBytes(32)).unseal(sealed, "here")).toBeUndefined();
  expect(keys.unseal(sealed, "there")).toBeUndefined();
  for (const at of sealed.keys()) {
    const altered = sealed.map((byte, index) => (index === at ? byte ^ 1 : byte));
    assert.equal(keys.unseal(altered, "here"), undefined);
    assert.equal(keys.unseal(sealed.subarray(0, at), "here"), undefined);
  }
});

test.each([0, 100, 65_536, 150_000])(
  "an encrypted file of %i bytes can be read from any offset",
  async (size) => {
    const disk = new MemoryFileSystem();
    const sealed = withSealedFiles(disk, keys);
    const content = Buffer.alloc(size, secret);
    await createSyncedFile(sealed, "/g2.partial", content);
    expect((await readSmallFile(disk, "/g2.partial"))?.includes(secret)).toBe(false);
    assert.deepEqual(await readSmallFile(sealed, "/g2.partial"), content);
    const rest = Buffer.alloc(size);
    const count = await (await sealed.open("/g2.partial", "read")).read(rest, size / 2);
    assert.deepEqual(rest.subarray(0, count), content.subarray(size / 2));
  },
);

test.each([
  ["hexadecimal", Buffer.from(hex)],
  ["base64", Buffer.from(`${key.toString("base64")}\n`)],
  ["a BOM, CRLF and comments", Buffer.from(`\uFEFF# keys\r\n\r\n ${hex.toUpperCase()} # new\r\n`)],
  ["UTF-16", Buffer.from(`\uFEFF${hex}\r\n`, "utf16le")],
  ["big-endian UTF-16", Buffer.from(`\uFEFF${hex}`, "utf16le").swap16()],
])("a key file may use %s", (_, bytes) => {
  expect(parseKeyFile(bytes, "keys").ids).toEqual([keys.currentId]);
});

test("a bad key file is refused without showing a key", async () => {
  const cut = () => parseKeyFile(Buffer.from(`${hex}\n${hex.slice(1)}`), "keys");
  expect(cut).toThrow("no valid key in line 2");
  expect(cut).not.toThrow(hex.slice(1, 9));
  expect(() => parseKeyFile(Buffer.from("\n"), "keys")).toThrow("holds no key");
  await expect(readKeyFile(hex)).rejects.toThrow(/\(hidden\).*not the key itself$/);
  await expect(readKeyFile(hex)).rejects.not.toThrow(hex.slice(0, 8));
  await expect(readKeyFile(import.meta.dirname)).rejects.toThrow("cannot be read");
});

test.each([
  ["two keys", `${hex}\n${hex}`],
  ["more keys than fit in a file name", `${hex}\n`.repeat(5)],
  ["a key with a comment", `${hex} # current`],
  ["a key in quotes", `"${hex}"`],
  ["base64 without padding", "Ab1/".repeat(16)],
])("the error hides a key file's path that consists of %s", async (_, text) => {
  await expect(readKeyFile(text)).rejects.toThrow("(hidden) cannot be read");
  await expect(readKeyFile(text)).rejects.not.toThrow(text.slice(1, 20));
});
