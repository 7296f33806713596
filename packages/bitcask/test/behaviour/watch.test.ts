import { describe, expect, test } from "vitest";
import { deflateCodec, type Watch, type WatchEvent, type WatchOptions } from "../../src/index.js";
import type { InternalOptions } from "../../src/model/options.js";
import { StoreFixture } from "./store-fixture.js";

async function open(options: InternalOptions = {}) {
  const fixture = new StoreFixture();
  const raw = await fixture.open(options);
  return { fixture, raw, db: raw.view() };
}

async function begun<E>(watch: Watch<E>): Promise<Watch<E>> {
  expect((await watch.next()).value).toMatchObject({ type: "progress" });
  return watch;
}

/** The remaining events, and the code of the error that ends them. */
async function rest(watch: Watch<WatchEvent<string>>): Promise<string> {
  const lines: string[] = [];
  try {
    for await (const event of watch) {
      if (event.type === "progress") lines.push("progress");
      else
        lines.push(
          event.type === "put" ? `${event.key}=${event.value}` : `${event.type}:${event.key}`,
        );
    }
  } catch (error) {
    lines.push((error as { code: string }).code);
  }
  return lines.join(" ");
}

describe.each<[string, InternalOptions]>([
  ["a memory index", {}],
  ["a disk index", { index: "disk" }],
  [
    "encryption",
    { encryption: { keyId: 1, key: Buffer.alloc(32, 1) }, compression: { codec: deflateCodec() } },
  ],
])("with %s", (_, options) => {
  test("every kind of write is reported once, in order", async () => {
    const { raw, db } = await open(options);
    const watch = await begun(db.watch());
    const long = "x".repeat(500);
    await db.batch([
      { type: "put", key: "a", value: long },
      { type: "delete", key: "absent" },
    ]);
    await db.increment("b");
    await db.cas("b", { expected: "absent", value: "no" });
    await db.update("b", () => "2");
    await db.transaction((tx) => tx.put("é", ""));
    await db.merge();
    await db.take({ prefix: "a" });
    await db.deleteRange({ prefix: "" });
    await Promise.all([db.put("z", "last"), raw.close()]);
    expect(await rest(watch)).toBe(
      `a=${long} b=1 b=2 é= delete:a delete:b delete:é z=last BITCASK_CLOSED`,
    );
  });

  test("an expiry is reported once, whether a sweep or a write finds it", async () => {
    const { fixture, raw, db } = await open(options);
    const key = "é, a key that is longer than sixteen bytes";
    await db.put(key, "1", { ttlMs: 10 });
    await db.putMany(
      [
        { key: "b", value: "" },
        { key: "c", value: "" },
      ],
      { ttlMs: 20 },
    );
    const watch = await begun(db.watch());
    await fixture.clock.advanceAsync(10);
    await db.merge();
    fixture.clock.advance(10);
    await Promise.all([db.put("b", "2"), db.delete("c")]);
    await db.merge();
    await raw.close();
    expect(await rest(watch)).toBe(`expire:${key} expire:b b=2 expire:c BITCASK_CLOSED`);
  });

  test("a watch with initial yields a snapshot, and then the changes made since", async () => {
    const { raw, db } = await open(options);
    await db.putMany(
      ["a", "b"].map((key) => ({ key, value: "old" })),
      { ttlMs: 500 },
    );
    const queued = db.put("c", "new");
    const watch = db.watch({ initial: true });
    expect((await watch.next()).value).toEqual({
      type: "put",
      shard: 0,
      key: "a",
      value: "old",
      revision: 1,
      ttlMs: 500,
    });
    await Promise.all([queued, db.delete("b")]);
    await db.merge();
    expect((await watch.next()).value).toMatchObject({ key: "b", value: "old" });
    await begun(watch);
    await raw.close();
    expect(await rest(watch)).toBe("c=new delete:b BITCASK_CLOSED");
  });
});

test.each<[Omit<WatchOptions, "keysOnly">, string]>([
  [{ key: "b" }, "b= "],
  [{ prefix: "b" }, "b= bb= "],
  [{ gt: "b", lte: "c" }, "bb= c= "],
  [{ gte: "bb" }, "bb= c= "],
  [{ lt: "b" }, "a= "],
  [{ gt: "c", lt: "a" }, ""],
])("a watch with %j reports only the matching keys", async (range, expected) => {
  const { raw, db } = await open();
  const watch = await begun(db.watch({ ...range, initial: true }));
  await db.putMany(["a", "b", "bb", "c"].map((key) => ({ key, value: "" })));
  await raw.close();
  expect(await rest(watch)).toBe(`${expected}BITCASK_CLOSED`);
});

test("a slow reader fails without affecting writes or other watches", async () => {
  const { db } = await open();
  const slow = await begun(db.watch({ maxBufferedBytes: 1000 }));
  const keys = await begun(db.watch({ maxBufferedBytes: 1000, keysOnly: true }));
  for (const key of "ab") await db.put(key, "x".repeat(600));
  expect(await rest(slow)).toBe("BITCASK_COMPACTED");
  expect((await keys.next()).value).toEqual({ type: "put", shard: 0, key: "a", revision: 1 });
  expect(await rest(db.watch({ from: keys.position }))).toBe("BITCASK_COMPACTED");
});

test("a waiting watch reports progress, and ends on return, abort or a failed write", async () => {
  const { fixture, db } = await open();
  const controller = new AbortController();
  const watches = await Promise.all(
    [db.watch(), db.watch({ signal: controller.signal }), db.watch()].map(begun),
  );
  const results = Promise.all(watches.map(rest));
  await fixture.clock.advanceAsync(5000);
  await watches[0]?.return?.();
  controller.abort();
  fixture.fileSystem.faults.add({ fault: { type: "error", code: "EIO" }, kind: "sync" });
  await expect(db.put("a", "lost")).rejects.toMatchObject({ outcome: "unknown" });
  expect(await results).toEqual([
    "progress",
    "progress BITCASK_ABORTED",
    "progress BITCASK_SYNC_FAILED",
  ]);
});

test("a change that does not decode ends the watch, or goes to onError", async () => {
  const { raw, db } = await open();
  const skipped: string[] = [];
  const lenient = await begun(
    db.watch({ onError: (_, { value }) => skipped.push(value.fill(65).join()) }),
  );
  const strict = await begun(db.watch());
  await Promise.all([raw.put("a", Uint8Array.of(255)), db.put("b", "1"), raw.close()]);
  expect([await rest(lenient), await rest(strict), skipped]).toEqual([
    "b=1 BITCASK_CLOSED",
    "BITCASK_DECODE_FAILED",
    ["65"],
  ]);
});

test("an unordered store supports `initial` for a single key, and a read-only store cannot be watched", async () => {
  const { fixture, db } = await open({ ordered: false });
  await db.put("a", "1");
  expect((await db.watch({ key: "a", initial: true }).next()).value).toMatchObject({ value: "1" });
  expect(await rest(db.watch({ initial: true }))).toBe("BITCASK_UNORDERED");
  expect(await rest((await fixture.open({ readOnly: true })).view().watch())).toBe(
    "BITCASK_READ_ONLY",
  );
  expect(() => db.watch("a" as never)).toThrow(TypeError);
});
