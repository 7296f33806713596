/** A write stores what its buffers held at the call, also if it has to wait for the queue. */
import { expect, test } from "vitest";
import { Bitcask } from "../../src/index.js";

const LIMITED = { timeoutMs: 60_000 };
const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);
type Write = (db: Bitcask, key: Uint8Array, value: Uint8Array) => Promise<unknown>;

test.each<[string, string | undefined, Write]>([
  ["put", "2", (db, key, value) => db.put(key, value)],
  ["put with a timeout", "2", (db, key, value) => db.put(key, value, LIMITED)],
  ["putMany", "2", (db, key, value) => db.putMany([[key, value]])],
  ["batch", "2", (db, key, value) => db.batch([{ type: "put", key, value }])],
  [
    "batch with a timeout",
    "2",
    (db, key, value) => db.batch([{ type: "put", key, value }], LIMITED),
  ],
  ["cas", "2", (db, key, value) => db.cas(key, { expected: "present", value })],
  ["a condition", "1", (db, key, value) => db.cas(key, { expected: { value }, remove: true })],
  ["increment", "2", (db, key) => db.increment(key)],
  ["update", "2", (db, key) => db.update(key, () => bytesOf("2"))],
  ["delete", undefined, (db, key) => db.delete(key)],
  ["delete with a timeout", undefined, (db, key) => db.delete(key, LIMITED)],
  ["persist", "1", async (db, key) => expect(await db.persist(key)).toBe(true)],
])("%s", async (_, expected, write) => {
  await using db = await Bitcask.open(":memory:", { maxQueuedBytes: 65_536 });
  await db.put("a", "1");
  const fillers = ["x", "y"].map((key) => db.put(key, new Uint8Array(100_000)));
  const [key, value] = [bytesOf("a"), bytesOf("2")];
  const written = write(db, key, value);
  key.set(bytesOf("b"));
  value.set(bytesOf("1"));
  await Promise.all([...fillers, written]);
  expect(await db.view({ values: "string" }).getMany(["a", "b"])).toEqual([expected, undefined]);
});
