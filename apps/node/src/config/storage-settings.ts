/** How a node keeps its data. */
import {
  byteSize,
  choice,
  duration,
  MiB,
  number,
  path,
  setting,
  wholeNumber,
} from "./value-types.js";

export const STORAGE_SETTINGS = {
  dataDir: setting(
    path().default("./data"),
    "DIR",
    "Where the data is kept. Made when missing; used by one process at a time.",
  ),
  sync: setting(
    choice("always", "interval", "never").default("always"),
    "WHEN",
    "When a write is durable on a node: always = on stable storage before it counts; interval = synced every --sync-interval; never = by the operating system. With the last two a power cut can lose writes that were answered.",
  ),
  syncInterval: setting(
    duration(1, 60_000).default(100),
    "TIME",
    "Time between syncs with --sync interval.",
  ),
  minFreeBytes: setting(
    byteSize(1, 1024 ** 4).default(256 * MiB),
    "SIZE",
    "With less free on the disk the node leads nothing and refuses writes, but for those that free space; so there is room left to mend things.",
  ),
  encryptionKeyFile: setting(
    path().optional(),
    "FILE",
    "Encrypts keys and values on disk. One key per line (openssl rand -hex 32), the same on all nodes. The first one encrypts, and existing data is rewritten with it at the start; the others only decrypt.",
  ),
  compression: setting(
    choice("none", "deflate", "brotli").default("none"),
    "CODEC",
    "Compresses the values that are stored from now on: none, deflate or brotli.",
  ),
  cacheBytes: setting(
    byteSize(0, 4096 * MiB).optional(),
    "SIZE",
    "Memory for recently read values, for all shards of the node together. 0: no cache. [default: a sixteenth of the machine's or container's memory, at most 1GiB]",
  ),
  dataFileBytes: setting(
    byteSize(MiB, 4096 * MiB).default(64 * MiB),
    "SIZE",
    "Size at which a shard starts a new data file.",
  ),
  maxOpenFiles: setting(
    wholeNumber(2, 100_000).default(32),
    "COUNT",
    "Data files that each shard keeps open.",
  ),
  mergeDeadFraction: setting(
    number(0.05, 1).default(0.5),
    "NUMBER",
    "A data file is merged once this share of it is overwritten or deleted. Less saves disk space and costs more writing.",
  ),
  mergeDeadBytes: setting(
    byteSize(MiB, 4096 * MiB).default(128 * MiB),
    "SIZE",
    "A data file with this many dead bytes is merged, whatever their share.",
  ),
  mergeBytesPerSecond: setting(
    byteSize(MiB, 1024 ** 4).default(64 * MiB),
    "SIZE",
    "How fast each shard's merges read, unless dead data piles up.",
  ),
};
