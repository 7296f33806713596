import { Readable } from "node:stream";
import { EntryReader } from "@titan/kv-common/import";
import { SystemClock } from "@titan/platform";
import { expect, test, vi } from "vitest";
import { load } from "../../src/cli/load.js";
import { Bitcask } from "../../src/index.js";

test.each([
  ["ends", ""],
  ["fails later", "not JSON\n"],
])(
  "a load that %s reports the stored keys that expired entries have deleted",
  async (_, ending) => {
    await using db = await Bitcask.open(":memory:");
    await db.put("live", "value");
    const lines = ["live", "absent"].map(
      (key) => `{"key":"${key}","value":"old","expiresAtMs":1}\n`,
    );
    const entries = new EntryReader().read(Readable.from([Buffer.from(lines.join("") + ending)]));
    const shared = { batch: db.batch.bind(db), has: async (key: Uint8Array) => db.has(key) };
    const warn = vi.fn();
    const [{ status }] = await Promise.allSettled([
      load(shared, entries, { batchEntries: 1, clock: new SystemClock(), warn }),
    ]);
    expect(status).toBe(ending === "" ? "fulfilled" : "rejected");
    expect(db.has("live")).toBe(false);
    expect(warn.mock.calls).toEqual([[expect.stringContaining("deleted 1 of the store's keys")]]);
  },
);

test("a batch counts each deleted key once, and looks its keys up together", async () => {
  await using db = await Bitcask.open(":memory:");
  for (const key of "abc") await db.put(key, "value");
  const lines = ["a", "a", "b", "c"].map(
    (key) => `{"key":"${key}","value":"old","expiresAtMs":1}\n`,
  );
  lines.push('{"key":"c","value":"new"}\n');
  const entries = new EntryReader().read(Readable.from([Buffer.from(lines.join(""))]));
  const events: string[] = [];
  const has = async (key: Uint8Array) => {
    events.push("request");
    await Promise.resolve();
    events.push("answer");
    return db.has(key);
  };
  const warn = vi.fn();
  const options = { batchEntries: 10, clock: new SystemClock(), warn };
  await load({ batch: db.batch.bind(db), has }, entries, options);
  expect(warn.mock.calls).toEqual([[expect.stringContaining("deleted 2 of")]]);
  expect(events).toEqual(["request", "request", "answer", "answer"]);
});
