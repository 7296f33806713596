/** A collection is rebuilt before its first use after a repair that has lost records. */
import { Bitcask, deflateCodec, repair } from "@titan/bitcask";
import { MemoryFileSystem } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { openCollection } from "../src/index.js";
import { openStoredCollection } from "../src/stored/open-stored.js";

const USERS = { key: "id", indexes: { email: { fields: ["email"], unique: true } } } as const;
const EMAIL = "user7@example.com";

/** Returns the ports of a store that has lost the index entry of user 7. */
async function repaired(options: object = {}) {
  const fileSystem = new MemoryFileSystem();
  const ports = { fileSystem };
  const db = await Bitcask.open("/db", { ...options, values: "string", ports });
  const users = await openCollection(db, "users", USERS);
  for (let id = 0; id < 10; id++) await users.put({ id, email: `user${id}@example.com` });
  await db.put("word#definition", "an application's own key");
  await openCollection(db, "dropped", USERS);
  await db.merge({ all: true });
  await db.deleteRange({ prefix: "dropped#" });
  await db.close();
  const offsetIn = (path: string) => Buffer.from(fileSystem.contents(path)).indexOf(`#s:${EMAIL}`);
  const path = fileSystem.paths().find((one) => one.endsWith(".data") && offsetIn(one) > 0) ?? "";
  fileSystem.flipBit(path, offsetIn(path), 0);
  await repair("/db", { ports, acceptLoss: true });
  return ports;
}

test.each([
  ["a memory index", {}],
  ["a disk index", { index: "disk" }],
  ["compression", { compression: { codec: deflateCodec(), minBytes: 16, minGain: 0.01 } }],
])("with %s, the record is found and stays unique", async (_, options) => {
  await using db = await Bitcask.open("/db", { values: "string", ports: await repaired(options) });
  const marks = async () =>
    (await Array.fromAsync(db.keys())).filter((key) => key.endsWith("#unverified"));
  expect(await marks()).toEqual(["users#unverified"]);
  const users = await openCollection(db, "users", { ...USERS, build: false });
  expect(await users.by.email.get(EMAIL)).toMatchObject({ id: 7 });
  await expect(users.insert({ id: 99, email: EMAIL })).rejects.toMatchObject({
    code: "COLLECTION_DUPLICATE",
  });
  expect(await marks()).toEqual([]);
});

test("a reader is refused until a program or a tool has opened the collection for writing", async () => {
  const ports = await repaired();
  const read = async () => {
    await using db = await Bitcask.open("/db", { ports, readOnly: true });
    return await (await openCollection(db, "users", USERS)).by.email.get(EMAIL);
  };
  await expect(read()).rejects.toMatchObject({ code: "COLLECTION_INCONSISTENT" });
  await using db = await Bitcask.open("/db", { ports });
  await openStoredCollection(db, "users");
  expect(await read()).toMatchObject({ id: 7 });
});
