import { describe, expect, test } from "vitest";
import { type Bitcask, type BitcaskOptions, repair, restore, verify } from "../../src/index.js";
import { INDEX_MODES, type IndexMode } from "../crash/index-modes.js";
import { collect, DIRECTORY, StoreFixture, text } from "./store-fixture.js";

const KEYS: Readonly<Record<number, Uint8Array>> = {
  1: Buffer.alloc(32, 1),
  2: Buffer.alloc(32, 2),
};
const ONE: BitcaskOptions = { encryption: { keyId: 1, key: KEYS[1] as Uint8Array } };
const NOTE = { autoMerge: false, dataFileMaxBytes: 1024 };

class ModeFixture extends StoreFixture {
  readonly #index: IndexMode;

  constructor(index: IndexMode) {
    super();
    this.#index = index;
  }

  override open(options: BitcaskOptions = {}): Promise<Bitcask> {
    return super.open({ ...options, index: this.#index, memtableEntries: 8 });
  }
}

async function fill(db: Bitcask, count = 30): Promise<void> {
  for (let index = 0; index < count; index += 1) {
    await db.put(`secret-key-${index}`, `secret value ${index}`);
  }
}

/** Everything in the file. */
function contentsOf(fixture: StoreFixture, path: string): Buffer {
  const file = fixture.fileSystem.snapshot().file(path);
  const bytes = Buffer.alloc(file.size);
  file.read(bytes, 0);
  return bytes;
}

function bytesOnDisk(fixture: StoreFixture): Buffer {
  return Buffer.concat(fixture.fileSystem.paths().map((path) => contentsOf(fixture, path)));
}

function failure(code: string, keyId?: number) {
  return expect.objectContaining({ code, ...(keyId === undefined ? {} : { keyId }) });
}

describe.each(INDEX_MODES)("an encrypted store with a %s index", (mode) => {
  test("writes no plaintext keys or values to data files, hint files or index files", async () => {
    const fixture = new ModeFixture(mode);
    const db = await fixture.open({ ...ONE, ...NOTE });
    await fill(db);
    await db.delete("secret-key-3");
    await db.batch([
      { type: "put", key: "secret-a", value: "secret" },
      { type: "put", key: "secret-b", value: "secret", ttlMs: 1e9 },
    ]);
    await db.merge();
    await db.close();
    const suffix = mode === "disk" ? ".run" : ".hint";
    expect(fixture.names().filter((name) => name.endsWith(suffix)).length).toBeGreaterThan(1);
    expect(bytesOnDisk(fixture).includes("secret")).toBe(false);

    const again = await fixture.open({ ...ONE, ...NOTE });
    expect(text(again.getSync("secret-key-7"))).toBe("secret value 7");
    expect(again.has("secret-key-3")).toBe(false);
    expect(text(await again.get("secret-b"))).toBe("secret");
    expect((await collect(again.keys({ prefix: "secret-" }))).length).toBe(31);
    expect(again.stats().open.ignoredHints).toEqual([]);
    expect(again.stats().files.every(({ encryptionKeyId }) => encryptionKeyId === 1)).toBe(true);
    await again.close();
  });

  test("can be read without hint files, and after a crash that left a torn tail", async () => {
    const fixture = new ModeFixture(mode);
    const db = await fixture.open({ ...ONE, sync: "never" });
    await fill(db, 5);
    await db.sync();
    await fill(db, 7);
    fixture.cutPower();
    const again = await fixture.open(ONE);
    expect(text(again.getSync("secret-key-4"))).toBe("secret value 4");
    await again.close();
  });

  test("is refused with a missing, wrong or malformed key", async () => {
    const fixture = new ModeFixture(mode);
    const db = await fixture.open(ONE);
    await fill(db);
    await db.close();
    const missing = failure("BITCASK_ENCRYPTION_KEY_MISSING", 1);
    const wrong = failure("BITCASK_ENCRYPTION_KEY_WRONG", 1);
    await expect(fixture.open()).rejects.toEqual(missing);
    const other = KEYS[2] as Uint8Array;
    await expect(fixture.open({ encryption: { keyId: 1, key: other } })).rejects.toEqual(wrong);
    await expect(fixture.open({ encryption: { keyId: 2, key: other } })).rejects.toEqual(missing);
    const ask = (key: unknown): BitcaskOptions => {
      return { encryption: { keyId: 1, key: () => key as Uint8Array } };
    };
    await expect(fixture.open(ask(undefined))).rejects.toEqual(missing);
    await expect(fixture.open(ask("key"))).rejects.toEqual(wrong);
    await expect(fixture.open(ask(Buffer.alloc(16)))).rejects.toEqual(wrong);
    const failing = () => Promise.reject(new Error("the vault is closed"));
    await expect(fixture.open({ encryption: { keyId: 1, key: failing } })).rejects.toThrow(
      "the vault is closed",
    );
    // Nothing was changed by all that.
    const again = await fixture.open(ask(KEYS[1]));
    expect(text(again.getSync("secret-key-29"))).toBe("secret value 29");
    await again.close();
  });

  test("refuses invalid options", async () => {
    const fixture = new ModeFixture(mode);
    const open = (encryption: unknown) => fixture.open({ encryption } as BitcaskOptions);
    const key = KEYS[1];
    await expect(open({ keyId: 0, key })).rejects.toThrow(RangeError);
    await expect(open({ keyId: 2 ** 32, key })).rejects.toThrow(RangeError);
    await expect(open({ keyId: 1, key: Buffer.alloc(31) })).rejects.toThrow(RangeError);
    await expect(open({ keyId: 1, key: "secret" })).rejects.toThrow(TypeError);
    await expect(open({ keyId: 1, key, cipher: "rot13" })).rejects.toThrow(TypeError);
  });

  test("rotates its key: new files at once and old ones by a merge, after which the old key is not needed", async () => {
    const fixture = new ModeFixture(mode);
    const plain = await fixture.open(NOTE);
    await fill(plain, 10);
    await plain.close();
    const first = await fixture.open({ ...ONE, ...NOTE });
    await first.put("secret-one", "1");
    expect(text(first.getSync("secret-key-0"))).toBe("secret value 0");
    await first.close();
    const asked: number[] = [];
    const key = async (keyId: number) => {
      asked.push(keyId);
      return KEYS[keyId];
    };
    const both = await fixture.open({ ...NOTE, encryption: { keyId: 2, key } });
    await both.put("secret-two", "2");
    expect(new Set(asked)).toEqual(new Set([1, 2]));
    const ids = new Set(both.stats().files.map(({ encryptionKeyId }) => encryptionKeyId));
    expect(ids).toEqual(new Set([1, 2]));
    const liveBefore = both.stats().keys;
    await both.merge();
    expect(both.stats().files.every(({ encryptionKeyId }) => encryptionKeyId === 2)).toBe(true);
    const { liveBytes, files } = both.stats();
    expect(liveBytes).toBe(files.reduce((sum, { bytes }) => sum + bytes - 64, 0));
    expect(text(both.getSync("secret-key-9"))).toBe("secret value 9");
    await both.close();
    expect(bytesOnDisk(fixture).includes("secret")).toBe(false);
    const second: BitcaskOptions = { encryption: { keyId: 2, key: KEYS[2] as Uint8Array } };
    const last = await fixture.open({ ...second, ...NOTE });
    expect(last.stats().keys).toBe(liveBefore);
    expect(text(last.getSync("secret-one"))).toBe("1");
    await last.close();
  });

  test("never reuses a nonce, even when it overwrites a torn tail or a failed write", async () => {
    const fixture = new ModeFixture(mode);
    const nonces = new Set<string>();
    const collectNonces = (): void => {
      for (const path of fixture.fileSystem.paths().filter((name) => name.endsWith(".data"))) {
        const bytes = contentsOf(fixture, path);
        for (let at = 64; at + 24 < bytes.length;) {
          const word = bytes.readUInt32LE(at + 4);
          if (word >>> 8 === 0) break;
          const place = `${bytes.toString("hex", at, at + 4)} at ${at}`;
          nonces.add(`${bytes.toString("hex", at + 24, at + 36)} ${place}`);
          at += 24 + 12 + (word >>> 8) + bytes.readUInt32LE(at + 8) + 16;
        }
      }
    };
    for (let life = 0; life < 4; life += 1) {
      const db = await fixture.open({ ...ONE, sync: "never" });
      for (let index = 0; index < 5; index += 1) await db.put("k", `life ${life} ${index}`);
      collectNonces();
      fixture.fileSystem.faults.add({ fault: { type: "error", code: "ENOSPC" }, kind: "write" });
      await expect(db.put("k", "refused")).rejects.toEqual(failure("BITCASK_DISK_FULL"));
      await db.put("k", "in its place");
      collectNonces();
      fixture.cutPower();
    }
    const distinct = new Set([...nonces].map((line) => line.slice(0, 24)));
    expect(nonces.size).toBeGreaterThan(20);
    expect(distinct.size).toBe(nonces.size);
  });

  test("detects tampering with a record that a checksum alone would miss", async () => {
    const fixture = new ModeFixture(mode);
    const db = await fixture.open(ONE);
    await db.put("a", "1", { expiresAtMs: 10 ** 13 });
    await db.close();
    // The expiry is not secret, but bound to the record.
    const [name] = fixture.names().filter((path) => path.endsWith(".data")) as [string];
    const bytes = contentsOf(fixture, fixture.path(name));
    const forged = Buffer.from(bytes);
    forged.writeUInt32LE(forged.readUInt32LE(64 + 24) ^ 1, 64 + 24);
    const { crc32 } = await import("node:zlib");
    forged.writeUInt32LE(crc32(forged.subarray(68), bytes.readUInt32LE(32)), 64);
    await fixture.write(name, forged);
    // A disk index opens without reading flushed records.
    await using opened = mode === "disk" ? await fixture.open(ONE) : undefined;
    await expect(opened?.get("a") ?? fixture.open(ONE)).rejects.toMatchObject({
      code: "BITCASK_CORRUPT",
      offset: 64,
    });
    const report = await verify(DIRECTORY, { ...ONE, ports: { fileSystem: fixture.fileSystem } });
    expect(report.damages).toMatchObject([{ kind: "data", offset: 64 }]);
  });
});

describe.each(INDEX_MODES)("a store with a %s index that gets its first key", (mode) => {
  const options = { ...ONE, ...NOTE };

  async function unencrypted(): Promise<ModeFixture> {
    const fixture = new ModeFixture(mode);
    await using db = await fixture.open({ ...NOTE, minImagedKeys: 0 } as BitcaskOptions);
    await fill(db, 40);
    await db.delete("secret-key-3");
    return fixture;
  }

  async function expectEncrypted(fixture: StoreFixture): Promise<void> {
    await using db = await fixture.open(options);
    const readable = (name: string) => contentsOf(fixture, fixture.path(name)).includes("secret");
    expect(fixture.names().filter(readable)).toEqual([]);
    expect(Buffer.concat(await collect(db.backup())).includes("secret")).toBe(false);
    expect([await db.count(), text(await db.get("secret-key-7"))]).toEqual([39, "secret value 7"]);
  }

  test("has no readable file once it is open", async () => {
    const fixture = await unencrypted();
    expect(fixture.names().some((name) => /\.(run|image)$/.test(name))).toBe(true);
    for (const name of ["holds", `receipts.${"0".repeat(16)}.1`, `lock.${"1".repeat(16)}`])
      await fixture.write(name, Buffer.from("secret"));
    await expectEncrypted(fixture);
  });

  test.each([false, true])(
    "is refused while a folder of repair has unencrypted data (already encrypted: %s)",
    async (isEncrypted) => {
      const fixture = await unencrypted();
      const { fileSystem } = fixture;
      const [name] = fixture.names().filter((one) => one.endsWith(".data")) as [string];
      const plain = Buffer.from(contentsOf(fixture, fixture.path(name)));
      if (isEncrypted) await (await fixture.open(options)).close();
      const folder = fixture.path("damaged-1");
      await fileSystem.makeDirectory(folder);
      await fixture.write(`damaged-1/${name}`, plain);
      await expect(fixture.open(options)).rejects.toMatchObject({
        code: "BITCASK_INCOMPATIBLE",
        file: folder,
      });
      // A node opens its shards like this.
      const asNode = { ...options, encryptsOnOpening: false };
      await (await fixture.open(isEncrypted ? asNode : NOTE)).close();
      await fileSystem.unlink(fileSystem.join(folder, name));
      await fileSystem.removeDirectory(folder);
      await expectEncrypted(fixture);
    },
  );

  test("is not changed by a read-only opening", async () => {
    const fixture = await unencrypted();
    const before = bytesOnDisk(fixture);
    await (await fixture.open({ ...options, readOnly: true })).close();
    expect(bytesOnDisk(fixture).equals(before)).toBe(true);
  });

  test.each(["rename", "unlink"] as const)("continues after a crash at any %s", async (call) => {
    for (let step = 0, isDone = false; !isDone; step++) {
      const fixture = await unencrypted();
      const { fileSystem } = fixture;
      const original = fileSystem[call].bind(fileSystem);
      let left = step;
      const crashed = new Promise<false>((resolve) => {
        fileSystem[call] = (...paths: string[]) => {
          if (left-- > 0) return Reflect.apply(original, undefined, paths) as Promise<void>;
          resolve(false);
          return new Promise(() => undefined);
        };
      });
      isDone = await Promise.race([crashed, fixture.open(options).then(() => true)]);
      fixture.cutPower();
      await expectEncrypted(fixture);
    }
  });

  test("fails to open on a full disk, stays readable, and continues once there is room", async () => {
    const fixture = await unencrypted();
    await (await fixture.open({ ...options, encryptsOnOpening: false } as BitcaskOptions)).close();
    const { fileSystem } = fixture;
    const open = fileSystem.open.bind(fileSystem);
    fileSystem.open = (path, how) =>
      path.includes(".data") && how === "create-exclusive"
        ? Promise.reject(Object.assign(new Error("no space"), { code: "ENOSPC" }))
        : open(path, how);
    await expect(fixture.open(options)).rejects.toMatchObject({
      code: "BITCASK_DISK_FULL",
      message: expect.stringContaining("could not all be encrypted"),
    });
    await using reader = await fixture.open({ ...options, readOnly: true });
    expect(await reader.count()).toBe(39);
    fileSystem.open = open;
    await expectEncrypted(fixture);
  });
});

describe.each(INDEX_MODES)("maintenance of an encrypted store with a %s index", (mode) => {
  test("verify, backup, restore, checkpoint and read-only access during writes accept the encryption key", async () => {
    const fixture = new ModeFixture(mode);
    const db = await fixture.open({ ...ONE, ...NOTE });
    await fill(db);
    const ports = { fileSystem: fixture.fileSystem, clock: fixture.clock };
    await expect(verify(DIRECTORY, { ports })).rejects.toEqual(
      failure("BITCASK_ENCRYPTION_KEY_MISSING", 1),
    );
    expect(await verify(DIRECTORY, { ...ONE, ports })).toMatchObject({ ok: true, records: 30 });
    await db.checkpoint("/data/copy");
    const stream = await collect(db.backup());
    expect(Buffer.concat(stream).includes("secret")).toBe(false);
    await restore(stream, "/data/restored", { ports });
    const { Bitcask } = await import("../../src/index.js");
    for (const directory of [DIRECTORY, "/data/copy", "/data/restored"]) {
      const reader = await Bitcask.open(directory, { ...ONE, ports, readOnly: true });
      expect(text(reader.getSync("secret-key-12"))).toBe("secret value 12");
      await reader.close();
    }
    await db.close();
  });

  test.each([
    ["a record", 200, false],
    ["the header of a file, with a hint", 33, true],
    ["the header of a file, without a hint", 33, false],
  ])(
    "repair keeps intact records when %s is damaged, and keeps them encrypted",
    async (_, at, hinted) => {
      const fixture = new ModeFixture(mode);
      const db = await fixture.open({ ...ONE, ...NOTE });
      await fill(db);
      await db.close();
      const [name] = fixture.names().filter((path) => path.endsWith(".data")) as [string];
      if (!hinted) {
        const hint = fixture.path(name.replace("data", "hint"));
        await fixture.fileSystem.unlink(hint).catch(() => undefined);
      }
      fixture.fileSystem.flipBit(fixture.path(name), at, 3);
      const ports = { fileSystem: fixture.fileSystem, clock: fixture.clock };
      const report = await repair(DIRECTORY, { acceptLoss: true, ...ONE, ports });
      expect(report.isChanged).toBe(true);
      expect(report.found.damages[0]).toMatchObject({ kind: "data", file: fixture.path(name) });
      expect(bytesOnDisk(fixture).includes("secret")).toBe(false);
      const again = await fixture.open(ONE);
      const lost = at === 33 ? 0 : 1;
      expect(again.stats().keys).toBe(30 - lost);
      expect(text(again.getSync("secret-key-29"))).toBe("secret value 29");
      await again.close();
    },
  );
});
