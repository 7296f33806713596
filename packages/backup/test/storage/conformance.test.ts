/** All kinds of storage behave alike. */
import { mkdtempSync, readdirSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { openSource } from "../../src/format/sources.js";
import { memoryStorage, openStorage } from "../../src/index.js";
import { listNames, readObject } from "../../src/model/storage.js";
import { MockS3 } from "./mock-s3.js";

const bytes = (text: string): Buffer => Buffer.from(text);
const text = (read: Uint8Array | undefined) => read && Buffer.from(read).toString();

function newDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), "titan-storage-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

describe.each([
  ["a directory", async () => openStorage(join(newDirectory(), "new"))],
  ["memory", async () => memoryStorage()],
  ["a bucket", async () => (await MockS3.start()).storage()],
])("%s", (_, open) => {
  test("lists names in byte order, with a prefix, a start and directories", async () => {
    const storage = await open();
    expect(await listNames(storage)).toEqual([]);
    const names = ["a b+c&%41='(#", "a-", "a/1", "a/2/x", "a0", "\uff5e", "😀"];
    for (const name of names.toReversed()) await storage.write(name, bytes(name));
    expect(await listNames(storage)).toEqual(names);
    expect(await listNames(storage, { prefix: "a/", after: "a/1" })).toEqual(["a/2/x"]);
    expect(await listNames(storage, { after: "a/1" })).toEqual(names.slice(3));
    const shallow = await listNames(storage, { prefix: "a", after: "a ~", shallow: true });
    expect(shallow).toEqual(["a-", "a/", "a0"]);
    expect(await listNames(storage.at("a"), { shallow: true })).toEqual(["1", "2/"]);
    for await (const { name, size } of storage.list()) {
      expect([text(await readObject(storage, name)), size]).toEqual([name, bytes(name).length]);
    }
    for (const name of await listNames(storage.at("a"))) await storage.at("a").delete(name);
    expect(await listNames(storage, { shallow: true })).not.toContain("a/");
  });

  test("reads an object from any offset, and replaces and deletes objects", async () => {
    const storage = await open();
    await storage.write("k", bytes(""));
    expect(text(await readObject(storage, "k"))).toBe("");
    await storage.write("k", bytes("abcdef"));
    for (const [offset, parts] of [
      [1, ["bcd", "ef", ""]],
      [6, ["", "", ""]],
    ] as const) {
      const reader = await storage.open("k", offset);
      for (const part of parts)
        expect([reader?.size, text(await reader?.read(3))]).toEqual([6, part]);
      await reader?.close();
    }
    await storage.delete("k");
    await storage.delete("k");
    expect(await storage.open("k")).toBeUndefined();
  });

  test("rereads the version of an object that it opened, or fails if the object has changed", async () => {
    const storage = await open();
    await storage.write("k", bytes("abc"));
    const reader = await storage.open("k");
    expect(text(await reader?.reread(1)(9))).toBe("bc");
    await storage.write("k", bytes("xyz"));
    const again = await reader?.reread(0)(9).then(text, String);
    expect(again).toMatch(storage.location.startsWith("s3:") ? "changed while it was read" : "abc");
    await reader?.close();
  });

  test("lets exactly one of several concurrent callers create an object", async () => {
    const storage = await open();
    const won = await Promise.all("012".split("").map((one) => storage.create("d/k", bytes(one))));
    expect(won.filter(Boolean)).toHaveLength(1);
    expect(text(await readObject(storage, "d/k"))).toBe(String(won.indexOf(true)));
    expect(await listNames(storage)).toEqual(["d/k"]);
  });

  test("lets a writer resume an unfinished object, and refuses a concurrent writer", async () => {
    const storage = await open();
    const [first, rival] = [await storage.openWriter("k"), await storage.openWriter("k")];
    await first.write(bytes("abcd"));
    await first.close();
    const late = rival.write(bytes("x")).then(() => rival.finish());
    await expect(late).rejects.toMatchObject({ code: "BACKUP_IO" });
    await rival.close();
    const second = await storage.openWriter("k");
    const earlier = await second.readEarlier();
    expect([first.exists, second.exists, text(await earlier.read(9))]).toEqual([
      false,
      true,
      "abcd",
    ]);
    await earlier.close();
    await second.keep(2);
    await second.write(bytes("z"));
    await second.finish();
    await second.close();
    expect(text(await readObject(storage, "k"))).toBe("abz");
    await (await storage.openWriter("k")).discard();
    expect(await listNames(storage)).toEqual([]);
  });
});

test("a backup that is replaced or removed after its verification is still read", async () => {
  const directory = newDirectory();
  const storage = openStorage(directory);
  await storage.write("k", bytes("abc"));
  const source = await openSource(join(directory, "k"), true);
  await storage.delete("k");
  expect(text(await source.reread(1)(9))).toBe("bc");
  await source.close();
});

test("a file is found through the parent of a linked directory", async () => {
  const directory = newDirectory();
  for (const name of ["real/k", "real/sub/k"])
    await openStorage(directory).write(name, bytes(name));
  symlinkSync(join(directory, "real/sub"), join(directory, "link"));
  const source = await openSource(`${directory}/link/../k`, false);
  expect(text(await source.read(99))).toBe("real/k");
  await source.close();
});

test("an empty storage path is not treated as the working directory", () => {
  expect(() => openStorage("")).toThrow("is empty");
});

test("a directory keeps no temporary files or empty subdirectories", async () => {
  const directory = newDirectory();
  const storage = openStorage(directory);
  for (const one of "ab") await storage.create("x/y/k", bytes(one));
  await storage.delete("x/y/k");
  expect(readdirSync(directory)).toEqual([]);
});
