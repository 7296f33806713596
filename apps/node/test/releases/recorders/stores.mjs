/** Embedded stores with each kind of index, and backups of some. */
import { createWriteStream } from "node:fs";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { FOR_EVER_MS } from "./release.mjs";

const TUNED = { index: "disk", indexMemtableBytes: 65_536, indexCompactionThreshold: 2 };
/** The symbol allows the store's internal options. */
const ALWAYS_IMAGED = { minImagedKeys: 0, [Symbol.for("@titan/bitcask.internal-options")]: true };

/** Each store's first release, and its options. */
const STORES = {
  image: ["0.0.2", {}],
  encrypted: ["0.0.2", { encryption: { keyId: 7, key: Buffer.alloc(32, 1) } }],
  disk: ["0.1.0", { index: "disk" }],
  tiered: [
    "0.6.0",
    { ...TUNED, indexCompactionStrategy: "size-tiered", indexFalsePositiveRate: 0.5 },
  ],
  levelled: [
    "0.6.0",
    { ...TUNED, indexCompactionStrategy: "levelled", indexLevelGrowth: 2, indexMaxLevels: 2 },
  ],
};

/** An encrypted image is large, since it does not compress, so each version is recorded once. */
const WITH_ENCRYPTED_IMAGE = ["0.0.2", "0.9.0"];

/** Its image has the form of a background save, with deleted keys that a snapshot retains. */
async function writeCheckpoint(db, directory) {
  await db.put("retained", "deleted");
  using _ = db.snapshot();
  await db.delete("retained");
  await db.checkpoint(directory, { indexImage: true });
}

/** @param {import("./release.mjs").Release} release */
export async function recordStores(release, folder) {
  const { Bitcask, deflateCodec } = await release.load("bitcask/dist");
  const counts = {};
  for (const [name, [since, options]] of Object.entries(STORES)) {
    if (!release.isFrom(since)) continue;
    const isTuned = "indexMemtableBytes" in options;
    const hasImage = name !== "encrypted" || WITH_ENCRYPTED_IMAGE.includes(release.version);
    const db = await Bitcask.open(join(folder, name), {
      values: "json",
      sync: "never",
      ...(hasImage && ALWAYS_IMAGED),
      dataFileMaxBytes: isTuned ? 65_536 : 8_192,
      compression: { codec: deflateCodec(), minBytes: 100 },
      ...options,
    });
    // A tuned index needs enough keys for several runs.
    counts[name] = isTuned ? 2_500 : 200;
    for (let at = 0; at < counts[name]; at++) {
      const text = "x".repeat(at < 200 ? at : 0);
      await db.put(`key-${1000 + at}`, { at, text }, { ttlMs: FOR_EVER_MS });
    }
    if (!isTuned) await db.merge({ all: true });
    await db.deleteRange({ prefix: "key-10" });
    if (!("index" in options))
      await pipeline(db.backup(), createWriteStream(join(folder, `${name}.backup`)));
    if (name === "image" && release.isFrom("0.9.0")) {
      await writeCheckpoint(db, join(folder, "checkpoint"));
      counts.checkpoint = counts.image;
    }
    await db.close();
  }
  return { counts };
}

/** Stores that have kept so many tombstones that they exceed the bound on their size. */
export async function recordAged(release, folder) {
  const { Bitcask } = await release.load("bitcask/dist");
  const dataFileMaxBytes = 16_384;
  for (const index of ["memory", "disk"]) {
    const db = await Bitcask.open(join(folder, index), { index, sync: "never", dataFileMaxBytes });
    for (let at = 0; at < 400; at++) await db.put(`lasting:${at}`, "x".repeat(100));
    for (let round = 0; round < 40; round++) {
      const keys = Array.from({ length: 50 }, (_, at) => `session:${round}:${at}`.padEnd(150, "-"));
      await db.putMany(keys.map((key) => [key, "signed in"]));
      await db.batch(keys.map((key) => ({ type: "delete", key })));
      await db.delete(`lasting:${10 * round}`);
    }
    await db.merge({ all: true });
    await db.close();
  }
  return { dataFileMaxBytes };
}
