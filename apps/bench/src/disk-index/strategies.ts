/**
 * Compares the compaction settings of the disk index. It counts work on a file system in memory, and
 * lets compaction finish after each batch, so the figures do not depend on the machine's speed.
 */
import { setImmediate } from "node:timers/promises";
import { Bitcask, type BitcaskOptions, type IndexStats } from "@titan/bitcask";
import { MemoryFileSystem, SeededRandom } from "@titan/bitcask/testing";
import { fixed, type Row, table } from "../figures.js";

const SETTINGS: Record<string, BitcaskOptions> = {
  "`mixed`": {},
  "`size-tiered`": { indexCompactionStrategy: "size-tiered" },
  "`size-tiered`, threshold 8": {
    indexCompactionStrategy: "size-tiered",
    indexCompactionThreshold: 8,
  },
  "`levelled`": { indexCompactionStrategy: "levelled" },
  "`levelled`, growth 4": { indexCompactionStrategy: "levelled", indexLevelGrowth: 4 },
};
/**
 * With the smallest memtable, the index has as many levels as it would have by default with 40
 * times as many keys.
 */
const STORE = {
  index: "disk",
  indexMemtableBytes: 65_536,
  sync: "never",
  autoMerge: false,
} as const;
/** A batch fills that memtable. */
const BATCH_KEYS = 820;
const LOOKUPS_PER_BATCH = 16;

/** Distinct keys of 16 bytes, in scattered order. */
function keyOf(number: number): string {
  return (Math.imul(number, 0x9e37_79b1) >>> 0).toString(16).padStart(8, "0").repeat(2);
}

function indexOf(db: Bitcask): IndexStats {
  return db.stats().index as IndexStats;
}

async function writeBatch(db: Bitcask, nextNumber: () => number): Promise<void> {
  const keys = Array.from({ length: BATCH_KEYS }, () => keyOf(nextNumber()));
  await db.batch(keys.map((key) => ({ type: "put", key, value: "" })));
  do await setImmediate();
  while (indexOf(db).compactionBacklogBytes > 0);
}

/** Loads the keys, then makes as many random overwrites, during which it samples lookups and size. */
async function measure(options: BitcaskOptions, batches: number): Promise<Row> {
  const fileSystem = new MemoryFileSystem();
  const random = new SeededRandom(1);
  let writtenBytes = 0;
  fileSystem.onOperation = ({ kind, path, length = 0 }) => {
    if (kind === "write" && path.endsWith(".run")) writtenBytes += length;
  };
  await using db = await Bitcask.open("/store", { ...STORE, ...options, ports: { fileSystem } });
  let keys = 0;
  for (let batch = 0; batch < batches; batch++) await writeBatch(db, () => keys++);
  let filterChecks = 0;
  let peakBytes = 0;
  for (let batch = 0; batch < batches; batch++) {
    await writeBatch(db, () => random.nextInt(keys));
    const before = indexOf(db);
    for (let count = 0; count < LOOKUPS_PER_BATCH; count++)
      db.has(keyOf(keys + random.nextInt(keys)));
    filterChecks += indexOf(db).filterChecks - before.filterChecks;
    peakBytes = Math.max(peakBytes, before.diskBytes);
  }
  return [
    fixed(writtenBytes / (2 * keys)),
    fixed(filterChecks / (batches * LOOKUPS_PER_BATCH), 1),
    fixed(peakBytes / keys),
  ];
}

export async function compareStrategies(keys: number): Promise<string> {
  const rows: Row[] = [];
  for (const [title, options] of Object.entries(SETTINGS)) {
    const row = [title, ...(await measure(options, Math.ceil(keys / BATCH_KEYS)))];
    console.error(row.join(", "));
    rows.push(row);
  }
  return table(["Settings", "Bytes written per put", "Runs per lookup", "Bytes per key"], rows);
}
