/** Clocks that are wrong: nothing goes early, comes back, or stays forever. */
import { cp, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { decodeManifest, encodeManifest } from "../../src/files/format/manifest.js";
import { salvageManifest } from "../../src/files/format/manifest-salvage.js";
import { Bitcask, repair, restore } from "../../src/index.js";
import { ManualClock } from "../../src/testing/index.js";
import { collect, DIRECTORY, StoreFixture, text } from "./store-fixture.js";

const HOUR = 3_600_000;
const YEARS = 10 * 365 * 24 * HOUR;

const keysOf = (db: Bitcask) => [...db.keysSync()].map(text);

test("a clock that was briefly years ahead does not affect later expiry times", async () => {
  const fixture = new StoreFixture();
  fixture.clock.jumpWall(YEARS);
  const db = await fixture.open();
  await db.put("old", "1", { ttlMs: 1 });
  fixture.clock.advance(20);
  expect(db.has("old")).toBe(false);
  fixture.clock.jumpWall(-YEARS);
  const expiresAtMs = fixture.clock.wallMs() + HOUR;
  await db.put("login", "1", { expiresAtMs });
  await db.put("code", "1", { ttlMs: 50 });
  expect(db.getEntrySync("login")?.expiresAtMs).toBe(expiresAtMs);
  expect((await collect(db.entries())).map((entry) => entry.expiresAtMs)).toEqual([
    fixture.clock.wallMs() + 50,
    expiresAtMs,
  ]);
  fixture.clock.advance(50);
  expect(keysOf(db)).toEqual(["login"]);
  await db.close();
  const again = await fixture.open();
  expect(again.getEntrySync("login")?.expiresAtMs).toBe(expiresAtMs);
  fixture.clock.advance(HOUR);
  expect(keysOf(again)).toEqual([]);
  await again.close();
});

test("merges under a fast clock remove no key that is still live once the clock is corrected", async () => {
  const fixture = new StoreFixture();
  // Nobody knows for how long this machine has run: between two openings its clock is all there is.
  fixture.clock.uptime = () => undefined;
  const db = await fixture.open({ autoMerge: false });
  await db.put("login", "1", { ttlMs: HOUR });
  await db.put("kept", "1");
  await db.close();
  fixture.clock.jumpWall(YEARS);
  const ahead = await fixture.open({ autoMerge: false });
  expect(keysOf(ahead)).toEqual(["kept"]);
  await ahead.put("code", "1", { ttlMs: HOUR });
  await ahead.merge({ all: true });
  fixture.clock.jumpWall(-YEARS);
  expect(keysOf(ahead)).toEqual(["code", "kept", "login"]);
  // What was written meanwhile lives as long as it was told to, here and after a crash.
  await ahead.put("late", "1");
  await turns();
  fixture.kill();
  const right = await fixture.open();
  expect(keysOf(right)).toEqual(["code", "kept", "late", "login"]);
  expect(right.getEntrySync("code")?.expiresAtMs).toBe(fixture.clock.wallMs() + HOUR);
  fixture.clock.advance(HOUR);
  expect(keysOf(right)).toEqual(["kept", "late"]);
  await right.close();
});

test("a write that is being synced during a clock correction keeps its TTL", async () => {
  const fixture = new StoreFixture();
  const before = await fixture.open();
  await before.put("kept", "1");
  await before.close();
  fixture.clock.restart(YEARS);
  const db = await fixture.open();
  fixture.fileSystem.faults.add({ kind: "sync", fault: { type: "delay", milliseconds: 10 } });
  // So large a write does not block while it is synced.
  const put = db.put("code", Buffer.alloc(200_000), { ttlMs: HOUR });
  const expiresAtMs = fixture.clock.wallMs() - YEARS + HOUR;
  await turns();
  expect(keysOf(db)).toEqual(["kept"]);
  fixture.clock.jumpWall(-YEARS);
  expect(db.has("kept")).toBe(true);
  fixture.clock.advance(10);
  await put;
  expect(db.getEntrySync("code")?.expiresAtMs).toBe(expiresAtMs);
  await db.close();
  const again = await fixture.open();
  expect(again.getEntrySync("code")?.expiresAtMs).toBe(expiresAtMs);
  await again.close();
});

test("copies of a store whose time differs from the clock's keep their expiries", async () => {
  const fixture = new StoreFixture();
  fixture.clock.jumpWall(YEARS);
  const db = await fixture.open();
  await db.put("login", "1", { ttlMs: HOUR });
  fixture.clock.jumpWall(-YEARS);
  await db.checkpoint("/data/copy");
  const stream = await collect(db.backup());
  await db.close();
  const ports = { fileSystem: fixture.fileSystem, clock: fixture.clock };
  await restore(stream, "/data/restored", { ports });
  fixture.clock.advance(HOUR - 1000);
  for (const directory of [DIRECTORY, "/data/copy"]) {
    const copy = await Bitcask.open(directory, { ports, readOnly: true });
    expect(copy.getEntrySync("login")?.expiresAtMs).toBe(fixture.clock.wallMs() + 1000);
    await copy.close();
  }
  const restored = await Bitcask.open("/data/restored", { ports });
  expect(keysOf(restored)).toEqual(["login"]);
  fixture.clock.advance(HOUR);
  expect(keysOf(restored)).toEqual([]);
  await restored.close();
});

test("copies of a store whose time was stuck have all its keys, before and after the correction", async () => {
  const { fileSystem, clock } = new StoreFixture();
  const ports = { fileSystem, clock };
  const frozen = join(import.meta.dirname, "../golden/v1-frozen");
  const fresh = await Bitcask.open(frozen, { ports: { clock }, readOnly: true });
  const streams = [await collect(fresh.backup())];
  await fresh.close();
  await restore(streams[0] ?? [], DIRECTORY, { ports });
  const healed = await Bitcask.open(DIRECTORY, { ports });
  await healed.checkpoint("/data/copy");
  streams.push(await collect(healed.backup()));
  await healed.close();
  const reading = await Bitcask.open(DIRECTORY, { ports, readOnly: true });
  streams.push(await collect(reading.backup()));
  await reading.close();
  const copies = ["/data/copy"];
  for (const [index, stream] of streams.entries()) {
    copies.push(`/data/restored-${index}`);
    await restore(stream, `/data/restored-${index}`, { ports });
  }
  // One more key had a moment left when the store stood still; it is counted from when a copy heals.
  const longLived = (db: Bitcask) => keysOf(db).filter((key) => key !== "code");
  for (const directory of copies) {
    const copy = await Bitcask.open(directory, { ports });
    expect(longLived(copy), directory).toEqual(["kept", "login", "session"]);
    await copy.close();
  }
  clock.advance(2 * HOUR);
  for (const directory of copies) {
    const copy = await Bitcask.open(directory, { ports });
    expect(keysOf(copy), directory).toEqual(["kept", "session"]);
    await copy.close();
  }
});

test("copies of a store made while the clock was ahead have all keys once the clock is corrected", async () => {
  const fixture = new StoreFixture();
  const { fileSystem, clock } = fixture;
  const db = await fixture.open();
  await db.put("login", "1", { ttlMs: HOUR });
  await db.close();
  clock.restart(YEARS);
  const ahead = await fixture.open();
  expect(keysOf(ahead)).toEqual([]);
  await ahead.checkpoint("/data/copy");
  const early = await collect(ahead.backup());
  await ahead.put("code", "1", { ttlMs: HOUR });
  clock.jumpWall(-YEARS);
  // Nobody has looked at the clock since.
  const late = await collect(ahead.backup());
  await ahead.close();
  const ports = { fileSystem, clock };
  await restore(early, "/data/early", { ports });
  await restore(late, "/data/late", { ports });
  for (const directory of ["/data/copy", "/data/early", "/data/late"]) {
    const copy = await Bitcask.open(directory, { ports });
    expect(copy.getEntrySync("login")?.expiresAtMs, directory).toBe(clock.wallMs() + HOUR);
    const expiresAtMs = directory === "/data/late" ? clock.wallMs() + HOUR : undefined;
    expect(copy.getEntrySync("code")?.expiresAtMs, directory).toBe(expiresAtMs);
    await copy.close();
  }
});

test("a store whose time got stuck in an earlier release is corrected when it is opened", async () => {
  const directory = await mkdtemp(join(tmpdir(), "bitcask-frozen-"));
  try {
    // Written with a clock that was ten years ahead for 20 ms.
    await cp(join(import.meta.dirname, "../golden/v1-frozen"), directory, { recursive: true });
    const clock = new ManualClock();
    clock.advance(60_000);
    for (let opening = 1; opening <= 3; opening++) {
      const db = await Bitcask.open(directory, { ports: { clock } });
      clock.advance(100);
      expect(keysOf(db)).toEqual(["kept", "login", "session"]);
      await db.put("code", "1", { ttlMs: 50 });
      expect(db.has("code")).toBe(true);
      clock.advance(50);
      expect(db.has("code")).toBe(false);
      if (opening === 2) await db.merge({ all: true });
      await db.close();
    }
    clock.advance(HOUR);
    const db = await Bitcask.open(directory, { ports: { clock } });
    expect(keysOf(db)).toEqual(["kept", "session"]);
    await db.close();
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
});

test("a clock change while the store is open does not count as elapsed time, even after a power cut", async () => {
  const fixture = new StoreFixture();
  fixture.clock.jumpWall(-YEARS);
  const db = await fixture.open();
  fixture.clock.jumpWall(YEARS);
  fixture.clock.advance(1000);
  await db.put("login", "1", { ttlMs: 24 * HOUR });
  await turns();
  fixture.cutPower();
  fixture.clock.restart(HOUR);
  const again = await fixture.open();
  expect(keysOf(again)).toEqual(["login"]);
  fixture.clock.advance(23 * HOUR);
  expect(keysOf(again)).toEqual([]);
  await again.close();
});

test("a clock correction shortly after startup loses no key, whether or not the store is in use", async () => {
  const fixture = new StoreFixture();
  fixture.clock.jumpWall(-YEARS);
  const db = await fixture.open();
  await db.put("login", "1", { ttlMs: 24 * HOUR });
  for (let second = 0; second < 5; second += 1) {
    fixture.clock.advance(1000);
    await turns();
  }
  fixture.clock.jumpWall(YEARS);
  fixture.clock.advance(10_000);
  await turns();
  fixture.cutPower();
  fixture.clock.restart(HOUR);
  const again = await fixture.open();
  expect(keysOf(again)).toEqual(["login"]);
  await again.close();
});

test("an overwritten value does not reappear when the newer value expires and is removed by a merge", async () => {
  const fixture = new StoreFixture();
  fixture.clock.uptime = () => undefined;
  const options = { dataFileMaxBytes: 64 * 1024 };
  // A file takes one of these, and what is small.
  const large = Buffer.alloc(40 * 1024);
  const before = await fixture.open(options);
  await before.put("login", "old");
  await before.put("kept", large);
  await before.close();
  fixture.clock.jumpWall(YEARS);
  const db = await fixture.open(options);
  await db.put("dead", large);
  await db.put("login", "new", { ttlMs: HOUR });
  await db.put("last", large);
  fixture.clock.jumpWall(-YEARS);
  expect(keysOf(db)).toEqual(["dead", "kept", "last", "login"]);
  // Makes the second file worth merging; the first is not.
  await db.delete("dead");
  fixture.clock.advance(2 * HOUR);
  await turns();
  expect(keysOf(db)).toEqual(["kept", "last"]);
  for (let second = 0; db.stats().merge.completedSteps === 0 && second < 100; second++) {
    fixture.clock.advance(1000);
    await turns();
  }
  expect(db.stats().merge.completedSteps).toBe(1);
  expect(fixture.names()).toContain("0000000001.data");
  await db.close();
  const again = await fixture.open(options);
  expect(keysOf(again)).toEqual(["kept", "last"]);
  await again.close();
});

test("repair preserves expiry times after a clock jump", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open();
  fixture.clock.jumpWall(YEARS);
  fixture.clock.advance(1000);
  await db.put("login", "1", { ttlMs: HOUR });
  await db.put("lost", "damaged");
  await db.close();
  const path = fixture.path("0000000001.data");
  const bytes = Buffer.from(fixture.fileSystem.contents(path));
  fixture.fileSystem.flipBit(path, bytes.indexOf("damaged"), 0);
  const { fileSystem, clock } = fixture;
  expect(
    (await repair(DIRECTORY, { acceptLoss: true, ports: { fileSystem, clock } })).isChanged,
  ).toBe(true);
  const again = await fixture.open();
  expect(again.getEntrySync("login")?.expiresAtMs).toBe(clock.wallMs() + HOUR);
  await again.close();
});

test("repair preserves expiry times whichever byte of the manifest was corrupted", async () => {
  const fixture = new StoreFixture();
  const { fileSystem, clock } = fixture;
  const db = await fixture.open();
  clock.jumpWall(YEARS);
  clock.advance(1000);
  await db.put("login", "1", { ttlMs: HOUR });
  await db.close();
  const sound = await fixture.read("manifest");
  const { time } = decodeManifest(sound, "manifest");
  for (let at = 0; at < sound.length; at++) {
    const damaged = Buffer.from(sound);
    damaged[at] = sound.readUInt8(at) ^ (1 + (at % 255));
    expect(salvageManifest(damaged).manifest?.time, `byte ${at}`).toEqual(time);
  }
  fileSystem.flipBit(fixture.path("manifest"), sound.indexOf("storeMs") + 12, 0);
  await repair(DIRECTORY, { ports: { fileSystem, clock } });
  const again = await fixture.open();
  expect(again.getEntrySync("login")?.expiresAtMs).toBe(clock.wallMs() + HOUR);
  await again.close();
});

test.each([
  ["", {}],
  [", read from an image of its index", { minImagedKeys: 0 }],
])(
  "a store of an earlier release that saw a clock hours ahead keeps its expiries%s",
  async (_, options) => {
    const fixture = new StoreFixture();
    const db = await fixture.open(options);
    const expiresAtMs = fixture.clock.wallMs() + 4 * HOUR;
    await db.put("login", "1", { expiresAtMs });
    await db.close();
    const { time: __, ...manifest } = decodeManifest(await fixture.read("manifest"), "manifest");
    const timeFloorMs = fixture.clock.wallMs() + 3 * HOUR;
    await fixture.write("manifest", encodeManifest({ ...manifest, timeFloorMs }));
    for (let opening = 1; opening <= 3; opening++) {
      const again = await fixture.open(options);
      expect(again.getEntrySync("login")?.expiresAtMs).toBe(expiresAtMs);
      await again.close();
    }
  },
);

async function turns(): Promise<void> {
  for (let turn = 0; turn < 100; turn++) await new Promise((resolve) => setImmediate(resolve));
}

test.each(["memory", "disk"] as const)(
  "an expired key does not reappear after 100 more clock corrections (%s index)",
  async (index) => {
    const fixture = new StoreFixture();
    const writeWhileAhead = async (key: string): Promise<void> => {
      fixture.clock.restart(YEARS);
      await using db = await fixture.open({ index, indexImage: false, autoMerge: false });
      await db.put(key, "1", { ttlMs: HOUR });
      fixture.clock.jumpWall(-YEARS);
      expect(db.has(key)).toBe(true);
    };
    await using first = await fixture.open({ index });
    await first.put("kept", "1");
    await first.close();
    for (const key of ["first", "second"]) await writeWhileAhead(key);
    // The other 99 corrections concern no record.
    const manifest = decodeManifest(await fixture.read("manifest"), "manifest");
    const unrelated = { fromSequence: 0, beforeSequence: 0, afterMs: 0, upToMs: 1, byMs: 1 };
    const expiryCorrections = [...(manifest.expiryCorrections ?? []), ...Array(99).fill(unrelated)];
    await fixture.write("manifest", encodeManifest({ ...manifest, expiryCorrections }));
    await writeWhileAhead("last");
    fixture.clock.advance(HOUR);
    await using db = await fixture.open({ indexImage: false });
    expect(keysOf(db)).toEqual(["kept"]);
  },
);

test("a correction does not shift the expiries of writes after a power cut", async () => {
  const fixture = new StoreFixture();
  await using first = await fixture.open();
  await first.put("kept", "1");
  await first.close();
  fixture.clock.restart(YEARS);
  const ahead = await fixture.open({ sync: "never" });
  await ahead.put("lost", "1", { ttlMs: HOUR });
  fixture.clock.jumpWall(-YEARS);
  expect(ahead.has("lost")).toBe(true);
  await turns();
  fixture.cutPower();
  await using after = await fixture.open({ indexImage: false });
  await after.put("login", "1", { ttlMs: HOUR });
  await after.close();
  await using db = await fixture.open({ indexImage: false });
  expect(keysOf(db)).toEqual(["kept", "login"]);
});

test("a backup is refused if the store has too many clock corrections for it to be restored", async () => {
  const fixture = new StoreFixture();
  await (await fixture.open()).close();
  const manifest = decodeManifest(await fixture.read("manifest"), "manifest");
  const unrelated = { fromSequence: 0, beforeSequence: 0, afterMs: 0, upToMs: 1, byMs: 1 };
  const expiryCorrections = Array(16_000).fill(unrelated);
  await fixture.write("manifest", encodeManifest({ ...manifest, expiryCorrections }));
  await using db = await fixture.open();
  await expect(collect(db.backup())).rejects.toThrow("use checkpoint()");
});
