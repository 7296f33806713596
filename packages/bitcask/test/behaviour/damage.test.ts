/** One bad byte, or one bad sector, costs one value: it is named, and everything else continues. */
import { beforeEach, describe, expect, test } from "vitest";
import { type Bitcask, type BitcaskError, repair } from "../../src/index.js";
import { DIRECTORY, StoreFixture, text } from "./store-fixture.js";

const FILE = `${DIRECTORY}/0000000001.data`;
const KEYS = Array.from({ length: 100 }, (_, n) => `key-${String(n).padStart(2, "0")}`);
const LARGE = 100_000;

let fixture: StoreFixture;
let db: Bitcask;
/** Damages both values, or heals them again. */
let flipBits: () => void;
beforeEach(async () => {
  fixture = new StoreFixture();
  db = await fixture.open();
  for (const key of KEYS)
    await db.put(key, key === "key-70" ? "l".repeat(LARGE) : `value of ${key}`);
  const bytes = Buffer.from(fixture.fileSystem.contents(FILE));
  flipBits = () => {
    fixture.fileSystem.flipBit(FILE, bytes.indexOf("value of key-42"), 0);
    fixture.fileSystem.flipBit(FILE, bytes.indexOf("llll"), 0);
  };
  flipBits();
});

const damaged = ["key-42", "key-70"];
const sound = KEYS.filter((key) => !damaged.includes(key));

describe("a damaged value", () => {
  test("is reported with its key, file and offset, and with advice to run repair", async () => {
    const reading = db.get("key-42");
    await expect(reading).rejects.toMatchObject({ code: "BITCASK_CORRUPT", file: FILE });
    const [{ reason }] = (await Promise.allSettled([reading])) as [PromiseRejectedResult];
    const error = reason as BitcaskError;
    expect([text(error.key), typeof error.offset]).toEqual(["key-42", "number"]);
    expect(error.message).toContain(`bitcask repair ${DIRECTORY}`);
    expect(error.message).toContain("repair(directory)");
  });

  test.each(["the store", "a snapshot"])(
    "does not prevent getMany from returning the other values (%s)",
    async (of) => {
      const lost: unknown[] = [];
      const onDamage = ({ key }: BitcaskError) => lost.push(text(key));
      const source = of === "the store" ? db : db.snapshot();
      const values = await source.getMany(KEYS, { onDamage });
      expect(new Set(lost)).toEqual(new Set(damaged));
      expect(KEYS.filter((_, index) => values[index] !== undefined)).toEqual(sound);
      await expect(source.getMany(KEYS)).rejects.toMatchObject({ code: "BITCASK_CORRUPT" });
    },
  );

  test("is skipped by scans on request, and does not count towards their limit", async () => {
    const lost: unknown[] = [];
    const onDamage = ({ key }: BitcaskError) => lost.push(text(key));
    const seen: unknown[] = [];
    for await (const { key } of db.entries({ onDamage })) seen.push(text(key));
    expect(seen).toEqual(sound);
    expect([...db.entriesSync({ onDamage })].map(({ key }) => text(key))).toEqual(sound);
    let values = 0;
    for await (const _ of db.values({ onDamage, gte: "key-42", limit: 1 })) values += 1;
    for await (const _ of db.values({ onDamage, gte: "key-70", limit: 1 })) values += 1;
    expect(values).toBe(2);
    expect(lost).toEqual([...damaged, ...damaged, ...damaged]);
  });

  test("is passed to a scan's onDamage callback, which is called with `this` undefined", () => {
    const receivers: unknown[] = [];
    function onDamage(this: unknown) {
      receivers.push(this);
    }
    Array.from(db.entriesSync({ onDamage }));
    expect(receivers).toEqual(damaged.map(() => undefined));
  });

  test("ends a scan whose onDamage throws, and leaves nothing open", async () => {
    const onDamage = () => {
      throw new Error("enough");
    };
    // The large value is read by way of the thread pool.
    for (const gte of ["key-42", "key-70"]) {
      const scan = db.values({ onDamage, gte });
      await expect(scan.next()).rejects.toThrow("enough");
      expect(await scan.next()).toEqual({ done: true, value: undefined });
    }
    // Merges take no file with damage, and remove none that a scan still needs.
    flipBits();
    await db.merge({ all: true });
    expect(fixture.names()).not.toContain("0000000001.data");
  });

  test("fails a scan without onDamage with an error that says where to resume", async () => {
    const seen: unknown[] = [];
    let gt: Uint8Array | undefined = new Uint8Array(0);
    while (gt !== undefined) {
      const from: Uint8Array = gt;
      gt = undefined;
      try {
        for await (const { key } of db.entries({ gt: from })) seen.push(text(key));
      } catch (error) {
        gt = (error as BitcaskError).key;
      }
    }
    expect(seen).toEqual(sound);
  });

  test("does not keep batches from being written", async () => {
    await db.batch([
      { type: "put", key: "key-42", value: "new" },
      { type: "delete", key: "key-70" },
    ]);
    const values = await db.getMany(KEYS);
    expect(values.filter((value) => value === undefined).length).toBe(1);
  });
});

test("a bad sector loses only its own records: merges skip the file, and repair saves the rest", async () => {
  const at = Buffer.from(fixture.fileSystem.contents(FILE)).indexOf("key-80");
  const { fileSystem } = fixture;
  const sector = Math.floor(at / 4096) * 4096;
  // Reads that touch the sector fail, and no others.
  fileSystem.onOperation = ({ kind, path, position = 0, length = 0, number }) => {
    const isHit = position < sector + 4096 && position + length > sector;
    if (kind !== "read" || path !== FILE || !isHit) return;
    fileSystem.faults.add({ number, fault: { type: "error", code: "EIO" } });
  };
  await expect(db.get("key-80")).rejects.toMatchObject({
    code: "BITCASK_READ_FAILED",
    file: FILE,
    key: new TextEncoder().encode("key-80"),
  });
  await expect(db.merge({ all: true })).rejects.toMatchObject({ file: FILE });
  await db.put("later", "1");
  await db.close();
  const report = await repair(DIRECTORY, { acceptLoss: true, ports: { fileSystem } });
  expect(report.isChanged).toBe(true);
  fileSystem.onOperation = undefined;
  const again = await fixture.open();
  expect(text(again.getSync("later"))).toBe("1");
  expect(again.stats().keys).toBeGreaterThan(60);
  await again.close();
});
