/** A backup has the live records, and no trace of the others. */
import { describe, expect, test } from "vitest";
import { Bitcask, deflateCodec, restore, verify } from "../../src/index.js";
import { StoreFixture } from "../behaviour/store-fixture.js";
import { contentsOf } from "./stores.js";

const TARGET = "/restored";
const ENCRYPTION = { keyId: 1, key: new Uint8Array(32).fill(7) };

async function fill(db: Bitcask, fixture: StoreFixture): Promise<void> {
  await db.putMany([
    ["erased-key", "erased value"],
    ["kept", "kept value ".repeat(50)],
    ["password", "replaced value"],
  ]);
  await db.put("session", "expired value", { ttlMs: 1000 });
  await db.put("later", "lasts", { ttlMs: 60_000 });
  await db.batch([
    { type: "put", key: "password", value: "current" },
    { type: "delete", key: "erased-key" },
  ]);
  fixture.clock.advance(2000);
}

describe.each(["memory", "disk"] as const)("with a %s index", (index) => {
  test.each([false, true])("no old key or value is left (read-only: %s)", async (readOnly) => {
    const fixture = new StoreFixture();
    await using writer = await fixture.open({ index, dataFileMaxBytes: 256, autoMerge: false });
    await fill(writer, fixture);
    await using db = readOnly ? await fixture.open({ readOnly: "snapshot" }) : writer;
    const backup = Buffer.concat(await Array.fromAsync(db.backup()));
    const texts = ["erased-key", "erased value", "replaced value", "expired value", "kept value"];
    expect(texts.filter((text) => backup.includes(text))).toEqual(["kept value"]);
  });

  test("an encrypted and compressed store comes back with only its live records", async () => {
    const fixture = new StoreFixture();
    const compression = { codec: deflateCodec() };
    await using db = await fixture.open({ index, encryption: ENCRYPTION, compression });
    await fill(db, fixture);
    const options = {
      encryption: ENCRYPTION,
      ports: { fileSystem: fixture.fileSystem, clock: fixture.clock },
    };
    await restore(db.backup(), TARGET, options);
    expect((await verify(TARGET, options)).damages).toEqual([]);
    await using copy = await Bitcask.open(TARGET, options);
    expect(await contentsOf(copy)).toEqual(await contentsOf(db));
    expect(copy.stats()).toMatchObject({ keys: 3, deadBytes: 0 });
    fixture.clock.advance(60_000);
    expect(copy.has("later")).toBe(false);
  });
});

test("the backup of an empty store still needs its key", async () => {
  const fixture = new StoreFixture();
  await using db = await fixture.open({ encryption: ENCRYPTION });
  const ports = { fileSystem: fixture.fileSystem };
  await restore(db.backup(), TARGET, { ports });
  await expect(Bitcask.open(TARGET, { ports })).rejects.toMatchObject({
    code: "BITCASK_ENCRYPTION_KEY_MISSING",
  });
});
