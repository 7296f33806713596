/** A disk that is full, by the store itself or by others, and what its owner can still do there. */

import { yieldToEventLoop } from "@titan/platform";
import { describe, expect, test } from "vitest";
import type { Bitcask } from "../../src/index.js";
import type { MemoryFileSystemOptions } from "../../src/testing/index.js";
import { StoreFixture, text } from "./store-fixture.js";

const FULL = { code: "BITCASK_DISK_FULL", outcome: "not-applied" };

const KINDS: Record<string, MemoryFileSystemOptions> = {
  "full disk": {},
  "used-up quota": { fullCode: "EDQUOT" },
};

/** Leaves no byte. */
function fill(fixture: StoreFixture): void {
  fixture.fileSystem.capacityBytes = fixture.fileSystem.snapshot().usedBytes();
}

async function canPut(db: Bitcask, key: string): Promise<boolean> {
  try {
    await db.put(key, new Uint8Array(20_000));
    return true;
  } catch (error) {
    expect(error).toMatchObject(FULL);
    return false;
  }
}

describe.each(Object.entries(KINDS))("with a %s", (_, kind) => {
  test("a small store is opened, read, deleted from, merged and closed", async () => {
    const fixture = new StoreFixture(undefined, kind);
    const db = await fixture.open();
    for (let n = 0; n < 10; n += 1) await db.put(`key-${n}`, `${n}`);
    await db.close();
    fill(fixture);
    const full = await fixture.open();
    expect(text(full.getSync("key-1"))).toBe("1");
    await expect(full.put("more", new Uint8Array(100_000))).rejects.toMatchObject(FULL);
    expect(await full.delete("key-1")).toBe(true);
    await full.merge();
    await full.close();
    const again = await fixture.open();
    expect([again.has("key-1"), text(again.getSync("key-2"))]).toEqual([false, "2"]);
    await again.close();
  });

  test("deleting makes room for new values, without a call to merge", async () => {
    const fixture = new StoreFixture(undefined, kind);
    fixture.fileSystem.capacityBytes = 4 * 1024 * 1024;
    const db = await fixture.open();
    let count = 0;
    while (await canPut(db, `key-${count}`)) count += 1;
    expect(count).toBeGreaterThan(150);
    for (let n = 0; n < count; n += 2) expect(await db.delete(`key-${n}`)).toBe(true);
    const more = Math.floor(count / 4);
    for (let n = 0; n < more; n += 1) {
      while (!(await canPut(db, `more-${n}`))) {
        fixture.clock.advance(50);
        for (let turn = 0; turn < 20; turn += 1) await yieldToEventLoop();
      }
    }
    await db.close();
    const again = await fixture.open();
    expect(again.stats().keys).toBe(Math.floor(count / 2) + more);
    await again.close();
  });
});

test("an older store without reserved space opens on a full disk once there is room for its lock", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open();
  await db.put("a", "1");
  await db.close();
  await fixture.fileSystem.unlink(fixture.path("spare"));
  fill(fixture);
  await expect(fixture.open()).rejects.toMatchObject({
    code: "BITCASK_DISK_FULL",
    message: expect.stringMatching(/64 KiB.*readOnly: true/),
  });
  fixture.fileSystem.capacityBytes += 250;
  const again = await fixture.open();
  expect(text(again.getSync("a"))).toBe("1");
  await again.close();
});

test.each([
  ["write", "ENOSPC"],
  ["sync", "EDQUOT"],
] as const)(
  "opening leaves no files behind if the disk is full at the lock file's %s",
  async (kind, code) => {
    const fixture = new StoreFixture();
    await (await fixture.open()).close();
    const names = fixture.names();
    const times = Number.POSITIVE_INFINITY;
    fixture.fileSystem.faults.add({ kind, path: /lock/, fault: { type: "error", code }, times });
    await expect(fixture.open()).rejects.toMatchObject({ code: "BITCASK_DISK_FULL" });
    expect(names).toEqual(expect.arrayContaining(fixture.names()));
  },
);

test("deleting and merging frees space after a crash, even if other programs have filled the disk", async () => {
  const fixture = new StoreFixture();
  const killed = await fixture.open();
  for (let n = 0; n < 100; n += 1) await killed.put(`key-${n}`, new Uint8Array(20_000));
  fixture.kill();
  fill(fixture);
  const db = await fixture.open();
  expect(db.stats().keys).toBe(100);
  await expect(db.put("more", new Uint8Array(4_000_000))).rejects.toMatchObject(FULL);
  for (const key of [...db.keysSync()]) expect(await db.delete(key)).toBe(true);
  await db.merge();
  for (let n = 0; n < 50; n += 1) await db.put(`new-${n}`, new Uint8Array(20_000));
  await db.close();
  const again = await fixture.open();
  expect(again.stats().keys).toBe(50);
  await again.close();
});

test("on a full disk, deletes queued before a refused write succeed, and those after it fail", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open({ sync: "never" });
  for (let n = 0; n < 4; n += 1) await db.put(`key-${n}`, "x");
  fill(fixture);
  const calls = [
    db.delete("key-0"),
    db.delete("key-1"),
    db.put("more", new Uint8Array(100_000)),
    db.delete("key-2"),
  ];
  const results = await Promise.allSettled(calls);
  expect(results.map(({ status }) => status)).toEqual([
    "fulfilled",
    "fulfilled",
    "rejected",
    "rejected",
  ]);
  expect([0, 1, 2, 3].map((n) => db.has(`key-${n}`))).toEqual([false, false, true, true]);
  await db.close();
});

test("a network share that reports a full disk only at sync refuses the write, and the store continues", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open();
  await db.put("a", "1");
  const fault = { type: "error", code: "EDQUOT" } as const;
  fixture.fileSystem.faults.add({ kind: "sync", path: /\.data$/, fault });
  await expect(db.put("b", "2")).rejects.toMatchObject(FULL);
  await db.put("c", "3");
  expect([db.has("a"), db.has("b"), db.has("c")]).toEqual([true, false, true]);
  fixture.cutPower();
  const again = await fixture.open();
  expect([again.has("a"), again.has("b"), again.has("c")]).toEqual([true, false, true]);
  await again.close();
});

test("a new data file is started at the file system's size limit", async () => {
  const fixture = new StoreFixture(undefined, { maxFileBytes: 100_000 });
  const db = await fixture.open();
  for (let n = 0; n < 20; n += 1) await db.put(`key-${n}`, new Uint8Array(20_000));
  expect(db.stats().files.length).toBeGreaterThan(3);
  await expect(db.put("large", new Uint8Array(200_000))).rejects.toMatchObject(FULL);
  await db.close();
  const again = await fixture.open();
  expect(again.stats().keys).toBe(20);
  await again.close();
});
