import { createSecretKey } from "node:crypto";
import { expect, test } from "vitest";
import { SeededRandom } from "../../testing/index.js";
import { FileCipher } from "./file-cipher.js";
import { openContents, type ReadableFile, WHOLE_STORE, writeSealed } from "./sealed-file.js";

test("concurrent reads of an encrypted file each run in a separate event loop iteration", async () => {
  const identity = { keyId: 7, fileId: 0, storeId: "00".repeat(16), salt: 0 };
  const cipher = new FileCipher(createSecretKey(Buffer.alloc(32)), identity, new SeededRandom(1));
  const disk = Buffer.alloc(100);
  const readSync = (into: Uint8Array, at: number, from = 0, to = into.length) =>
    disk.copy(into, from, at, at + to - from);
  const write = (bytes: Uint8Array, at: number) => disk.set(bytes, at);
  const handle = { read: readSync, readSync, write } as never;
  await writeSealed(handle, cipher, WHOLE_STORE, [Buffer.from("abc")], 3);
  const file = (await openContents(handle, cipher)) as ReadableFile;
  const into = Buffer.from("---");
  for (const at of [0, 1, 2]) void file.read(into.subarray(at, at + 1), at);
  const seen = new Set<string>();
  for (let turn = 0; turn < 5; turn++) {
    seen.add(into.toString());
    await new Promise(setImmediate);
  }
  expect([...seen]).toEqual(["---", "a--", "ab-", "abc"]);
});
